"""Draws a story from a seed. A story is a series of episodes, each with calls, faults, and the outcomes that the calls must have.

The node `a` has the callers. The node `b` has the worker `main`, whose host is under test, and its `neighbour`. The node `c` has
`spare`, a second worker of that host. `main` and `spare` serve the domain.
"""

import dataclasses
import pathlib
import random
import sys

PROGRAM = str(pathlib.Path(__file__).resolve().with_name("engines.py"))
MAIN, SPARE, NEIGHBOUR, CLOSED = (f"${{identity:{name}}}" for name in ("b/main", "c/spare", "b/neighbour", "b/closed"))
DOMAIN = "${domain:domain}"
MAYFLY = "a caller in C++ that ends"
ANY = "answered", "failed", "unhandled", "in_doubt"
CODES = ["queue_full", "expired", "schema_mismatch", "engine_down", "table_full", "permission_denied", "bad_type",
         "unsupported_version", "unsupported_protocol", "in_doubt", "timed_out", "no_route", "link_closed", "bad_value"]
SENT_FIELDS = ("to code next first count at_ms every_ms timeout_ms work_ms hold_ms size key reliable one_way renews monitors "
               "fits asker").split()  # of a batch, in the order in which callers read them
ROUND_SEEDS = 4  # with more, stories are shorter, and the test starts more nodes
PROMPT_MS = 1000  # for a call that nothing may hold up; every delay in a story is several times as long


@dataclasses.dataclass(frozen=True)
class Host:
    language: str
    kind: str

    def __str__(self):
        return f"{self.kind} {self.language}"


HOSTS = [Host(language, kind) for language in ("C++", "Python") for kind in ("plain", "durable")]


@dataclasses.dataclass
class Batch:
    """Calls that differ only in their numbers and times."""

    episode: str
    caller: str  # its language
    first: int  # the number of the first call
    at_ms: int
    count: int = 1
    every_ms: int = 0
    to: str = MAIN
    reliable: bool = False
    timeout_ms: int = 60_000
    size: int = 0  # of the ballast
    renews: bool = False  # the caller takes a new handle
    key: int = 0  # for idempotency

    # Only the caller in Python offers these.
    fits: bool = True  # the arguments fit the handler
    asker: str | None = None  # a durable engine whose object makes the call

    # Only the caller in C++ offers these.
    one_way: bool = False
    monitors: bool = False

    # The handler gets these. Its message to `next` has the negative number of the call.
    work_ms: int = 0
    hold_ms: int = 0
    code: str = ""
    next: str | None = None

    # The checker reads these.
    outcomes: tuple[str, ...] = ("answered",)
    within_ms: int = 0  # until the outcome, and until the handler of `next` begins
    is_disturbed: bool = False  # by a crash, a broken link or a stop
    waits: bool = False  # a call without an answer takes its whole timeout
    is_overload: bool = False

    @property
    def calls(self):
        return range(self.first, self.first + self.count)


def program(name, *arguments):
    return {"name": name, "command": [sys.executable, PROGRAM, *arguments]}


class Story:
    """All hosts get the same draws. They differ only in what makes a worker busy, and in what the contract tells apart."""

    def __init__(self, seed, host, episodes=None):
        self.seed, self.host, self.random = seed, host, random.Random(seed)
        self.batches, self.faults, self.steps = [], [], []
        self.now_ms, self.config, self.members = 2000, {}, ["main", "spare"]
        # The seeds of a round share all episodes out among them. Every second round has tiny limits.
        rounds, index = divmod(seed, ROUND_SEEDS)
        self.is_tiny = rounds % 2 == 1
        self.episodes = episodes or random.Random(f"round {rounds}").sample(EPISODES, len(EPISODES))[index::ROUND_SEEDS]
        self.episodes.sort(key=lambda episode: episode is move)  # the others expect `main` at its first node
        for episode in self.episodes:
            self._episode, self._caller = episode.__name__, self.random.choice(["C++", "Python"])
            self.now_ms += episode(self) + 2000

    def __str__(self):
        return f"seed {self.seed}, {self.host}: {', '.join(e.__name__ for e in self.episodes)}{', tiny limits' * self.is_tiny}"

    def flip(self):
        return self.random.random() < 0.5

    def call(self, at_ms=0, **more):
        """Adds a batch. Like all times of an episode, `at_ms` counts from the episode's beginning."""
        first = self.batches[-1].calls.stop if self.batches else 1
        drawn = {"caller": self._caller, "reliable": self.flip()}
        self.batches.append(Batch(self._episode, first=first, at_ms=self.now_ms + at_ms, **drawn | more))

    def fault(self, kind, at_ms, length_ms, **more):
        self.faults.append({"do": kind, "from": "b", "at_ms": [self.now_ms + at_ms], "length_ms": length_ms, **more})

    def slow_down(self, kind, length_ms, **more):
        """Makes `main` busy if it is in C++. In Python, the calls do that with their `work_ms`."""
        if self.host.language == "C++":
            self.fault(kind, 0, length_ms, engine="main", **more)

    def probe_neighbour(self, length_ms):
        self.call(500, to=NEIGHBOUR, count=length_ms // 1000, every_ms=1000, within_ms=PROMPT_MS)

    def scenario(self, plugin):
        python_caller = program("python", "caller")
        nodes = {"a": [{"name": "cpp", "type": "story_caller"}, python_caller],
                 "b": [{"name": "neighbour", "type": "plain_worker"},
                       {"name": "closed", "type": "plain_worker", "callers": {"identities": ["${identity:b}"]}}],
                 "c": [python_caller] * (move in self.episodes)}
        if questions in self.episodes:
            nodes["a"] += [{"name": "cpp_asker", "type": "asker"}, program("python_asker", "asker")]
        spawns = []  # the domain does not exist yet when the nodes start
        for node, name in ("b", "main"), ("c", "spare"):
            serves = ["domain"] * (name in self.members and any(batch.to == DOMAIN for batch in self.batches))
            if self.host.language == "Python":
                nodes[node].append(program(name, self.host.kind, *serves))
            else:
                spawns.append({"do": "spawn_engine", "node": node, "name": name, "type": f"{self.host.kind}_worker", "serves": serves})
        plays = [self._play("C++", "a/cpp"), self._play("Python", "a/python")]
        if last_words in self.episodes:
            nodes["a"].append({"name": "mayfly", "type": "story_mayfly"})
            plays.append(self._play(MAYFLY, "a/mayfly"))
        return {"seed": self.seed, "limits": "tiny" if self.is_tiny else "usual", "signatures": "cheap", "undone_turns": "expected",
                "nodes": [{"name": name, "engines": engines} for name, engines in nodes.items()],
                "defaults": {"config": {"plugins": [plugin], **self.config}}, "domain": {"introducers": 1},
                "faults": self.faults, "duration_ms": self.now_ms, "timeout_s": 3600, "steps_begin": "with_faults",
                "steps": [*spawns, *plays, *self.steps, {"do": "wait", "duration_ms": self.now_ms + 62_000}]}

    def _play(self, language, engine):
        batches = [[getattr(b, name) for name in SENT_FIELDS] for b in self.batches if b.caller == language]
        return {"do": "call", "from": "a", "to": engine, "protocol": "caller/1.0", "body": ["play", batches]}


# Each episode adds its calls and faults to a story, and returns its length.


def errors(story):
    """Handlers fail with the codes of refusals, and pass on a real refusal. Nodes refuse, too."""
    for i, code in enumerate(CODES):
        story.call(200 * i, code=code, outcomes=("failed",))
        story.call(200 * i + 100, to=DOMAIN, code=code, outcomes=("failed",))
    for i, to in enumerate([MAIN, DOMAIN]):
        story.call(3000 + 200 * i, to=to, next=CLOSED, code="permission_denied", outcomes=("failed",))
        story.call(3100 + 200 * i, to=to, caller="Python", fits=False, outcomes=("unhandled",))
    story.call(3500, to=CLOSED, outcomes=("unhandled",))
    story.call(3600, count=2, every_ms=100)
    return 4000


def questions(story):
    """Durable objects ask, and their continuations get the outcomes."""
    for asker in "${identity:a/cpp_asker}", "${identity:a/python_asker}":
        way = {"caller": "Python", "asker": asker, "reliable": True}
        for i, code in enumerate(["", *story.random.sample(CODES, 6)]):
            story.call(200 * i, code=code, outcomes=("failed" if code else "answered",), **way)
        story.call(1500, to=CLOSED, outcomes=("unhandled",), **way)
    return 2000


def repetitions(story):
    """Requests with one idempotency key share one run of the handler, and its result or error."""
    for i, code in enumerate(["", *story.random.sample(CODES, 4)]):
        every_ms = story.random.choice([0, 300])
        for caller in "C++", "Python":  # a key belongs to its caller, so both can take the same
            story.call(1000 * i, caller=caller, count=3, every_ms=every_ms, key=story.now_ms + i, code=code, reliable=True,
                       outcomes=("failed" if code else "answered",))
    return 5000


def long_handler(story):
    """Calls wait behind a handler that blocks."""
    work_ms = 14_000
    story.slow_down("stuck", work_ms)
    story.call(100, reliable=True, work_ms=work_ms)
    story.call(1000, reliable=True, count=20, size=20_000)
    story.probe_neighbour(work_ms)
    return work_ms + 1000


def absence(story):
    """The worker's node is away. A handle to a durable worker lasts, and its requests wait meanwhile."""
    away_ms, is_durable = story.random.randint(12_000, 25_000), story.host.kind == "durable"
    story.fault("crash" if story.flip() else "partition", 1000, away_ms)
    story.call(caller="C++", monitors=story.faults[-1]["do"] == "crash" and away_ms > 15_000)
    for caller in "C++", "Python":
        for reliable in False, True:
            way = {"caller": caller, "reliable": reliable}
            story.call(100, **way)
            story.call(900, count=4, every_ms=away_ms // 5, timeout_ms=3000, outcomes=ANY, is_disturbed=True, waits=is_durable, **way)
            story.call(4000, outcomes=("answered",) if is_durable and reliable else ANY, is_disturbed=True, waits=is_durable, **way)
            story.call(away_ms + 40_000, renews=not is_durable, **way)
    return away_ms + 41_000


def long_polls(story):
    """Reliable requests stay open while the same caller goes on."""
    polls, hold_ms = story.random.choice([1, 300]), story.random.choice([10_000, 40_000])
    story.call(reliable=True, count=polls, every_ms=1, hold_ms=hold_ms)
    story.call(1000, reliable=True, count=270, every_ms=2, within_ms=PROMPT_MS)
    return hold_ms + 1000


def busy_member(story):
    """One-way messages to the domain flood its only member with more than a node accepts for one engine."""
    story.members = ["main"]
    size = 700_000 if story.host.language == "C++" and not story.is_tiny else 20_000  # Python would need seconds to read more
    story.slow_down("slow", 30_000, each_ms=400)
    story.call(100, caller="C++", to=DOMAIN, reliable=False)
    story.call(500, caller="C++", to=DOMAIN, reliable=False, one_way=True, count=70, every_ms=5, size=size, work_ms=400)
    story.probe_neighbour(10_000)
    return 30_000


def last_words(story):
    """A sender floods a busy worker with more than a node accepts for one engine, and ends at once."""
    size = 700_000 if story.host.language == "C++" and not story.is_tiny else 20_000
    story.slow_down("slow", 30_000, each_ms=400)
    story.call(100, caller=MAYFLY, reliable=False)
    story.call(500, caller=MAYFLY, reliable=False, one_way=True, count=70, every_ms=5, size=size, work_ms=400)
    story.probe_neighbour(10_000)
    return 30_000


def one_way_tasks(story):
    """One-way messages come faster than their handlers end. Only `async` handlers have tasks, so other hosts get fewer."""
    count = 4300 if story.host == Host("Python", "plain") and not story.is_tiny else 100
    story.call(caller="C++", reliable=False)
    story.call(500, caller="C++", reliable=False, one_way=True, count=count, hold_ms=3000)
    return 8000


def lost_dependency(story):
    """A message from `a` to `b` does not arrive, and the next one, to `c`, names it. What `c` sends to `b` must not wait."""
    story.config["order_through_others"] = False
    story.faults.append({"do": "loss", "from": "a", "to": "b", "protocol": "worker/1.0", "permille": 1000,
                         "from_ms": story.now_ms, "to_ms": story.now_ms + 8000})
    story.call(500, reliable=True)
    story.call(1000, reliable=True, to=SPARE, next=MAIN, within_ms=PROMPT_MS)
    return 20_000


def overload(story):
    """Requests come ten times as fast as the worker handles them."""
    work_ms = story.random.choice([50, 100])
    story.slow_down("slow", 240 * work_ms + 200, each_ms=work_ms)
    each = {"every_ms": work_ms // 10, "work_ms": work_ms, "outcomes": ANY, "is_overload": True}
    story.call(100, count=600, timeout_ms=20 * work_ms, reliable=False, **each)
    story.call(100 + 80 * work_ms, count=1200, timeout_ms=40 * work_ms, reliable=True, **each)  # more wait than a stream's window holds
    story.probe_neighbour(200 * work_ms)
    return 260 * work_ms


def move(story):
    """The worker moves to `c` while its handler runs and calls wait. A plain engine in Python cannot move."""
    is_durable = story.host.kind == "durable"
    story.slow_down("stuck", 8000)
    for reliable in True, False:
        way = {"reliable": reliable, "outcomes": ("answered",) if is_durable else ANY, "is_disturbed": True}
        story.call(100, work_ms=8000 * reliable, hold_ms=3000, **way)
        story.call(500, count=40, every_ms=300, timeout_ms=20_000, **way)
        story.call(30_000, reliable=reliable, renews=not is_durable)
    story.steps.append({"do": "wait", "duration_ms": story.now_ms + story.random.randint(500, 2000)})
    if story.host != Host("Python", "plain"):
        story.steps.append({"do": "move_engine", "engine": "main", "from": "b", "to": "c"})
    if story.host == Host("Python", "durable"):
        story.steps.append({"do": "call", "from": "c", "to": "c/python", "protocol": "caller/1.0", "body": ["adopt", "main"]})
    return 31_000


def unread_socket(story):
    """Calls fill the socket of a program whose handler blocks for more than ten seconds. A simulated socket is never full."""
    patient = {"caller": "Python", "reliable": True, "timeout_ms": 240_000}
    story.call(work_ms=14_000, **patient)
    story.call(1000, count=20, size=20_000, **patient)
    return 0


EPISODES = [errors, questions, repetitions, long_handler, absence, long_polls, busy_member, last_words, one_way_tasks, lost_dependency,
            overload, move]
