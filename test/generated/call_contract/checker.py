"""Holds the outcomes that callers were told against the runs of handlers in the journal."""

import collections
import dataclasses
import itertools
import math

from stories import DOMAIN, NEIGHBOUR, Host

TASKS_MAX = 4096  # for the one-way messages to an engine in Python
SHARE_MIN = 0.9  # of its capacity that an overloaded worker answers in time
EARLY_MS = 5  # by which the clocks of a caller and its node may round a timeout down


@dataclasses.dataclass
class HandlerRun:
    engine: str
    node: str
    began_ms: int
    ended_ms: int | None = None  # a crash or a stop can cut a run short


@dataclasses.dataclass
class Call:
    sent_ms: int | None = None
    runs: list[HandlerRun] = dataclasses.field(default_factory=list)
    outcomes: list[str] = dataclasses.field(default_factory=list)
    error: str = ""
    took_ms: float = math.inf
    has_monitor_fired: bool = False

    def __str__(self):
        return f"{' and '.join(self.outcomes) or 'no outcome'} after {self.took_ms} ms and {len(self.runs)} runs ({self.error})"


def read_journal(lines):
    """Returns the calls by their numbers."""
    calls = collections.defaultdict(Call)
    for line in lines:
        at_ms, what, number, detail = (line.rstrip() + " ").split(" ", 3)
        at_ms, call, (first, _, rest) = int(at_ms), calls[int(number)], detail.strip().partition(" ")
        match what:
            case "sent":
                call.sent_ms = at_ms
            case "began":
                call.runs.append(HandlerRun(first, rest, at_ms))
            case "ended":
                [run for run in call.runs if (run.engine, run.node) == (first, rest)][-1].ended_ms = at_ms
            case "outcome":
                call.outcomes.append(first)
                call.error, call.took_ms = rest, at_ms - call.sent_ms
            case "down":
                call.has_monitor_fired = True
    return calls


def violations(story, calls, logs):
    """Yields the episode, the broken promise and the evidence for each violation."""
    for batch in story.batches:
        way = f"{'reliable' if batch.reliable else 'unreliable'}, from {batch.caller}{', to the domain' * (batch.to == DOMAIN)}"
        if batch.one_way:
            yield from ((batch.episode, *found) for found in of_one_way_messages(story, batch, calls, logs))
            continue
        for number in batch.calls:
            for promise in itertools.chain(of_outcome(story, batch, number, calls), of_plan(story, batch, number, calls)):
                yield batch.episode, promise, f"call {number} ({way}): {calls[number]}"
        if batch.is_overload and not story.is_tiny and (share := share_of(batch, calls)) < SHARE_MIN:
            yield batch.episode, "an overloaded engine answers most of its capacity in time", f"{share:.2f} ({way})"
    if overlap_ms := overlap_of([run for call in calls.values() for run in call.runs]):
        yield "move", "an engine runs at one node at a time", f"it goes on at its old node for {overlap_ms} ms"


def overlap_of(runs):
    """Returns how long a handler has run at an engine's first node after one has begun at another node."""
    first_node, moved_ms = {}, {}
    for run in sorted(runs, key=lambda run: run.began_ms):
        if first_node.setdefault(run.engine, run.node) != run.node:
            moved_ms.setdefault(run.engine, run.began_ms)
    late = [(run.ended_ms or run.began_ms) - moved_ms[run.engine] for run in runs
            if run.engine in moved_ms and run.node == first_node[run.engine]]
    return max([0, *late])


def of_outcome(story, batch, number, calls):
    """Yields the promises that the outcome of any request breaks."""
    call, is_durable = calls[number], story.host.kind == "durable"
    if len(call.outcomes) != 1:
        yield "a call has one outcome"
        return
    [outcome] = call.outcomes
    copies = batch.calls if batch.key else [number]
    runs = len(calls[copies[0]].runs)
    lacked_room = is_durable and story.is_tiny and "as planned" not in call.error and call.error.startswith("table_full")
    if outcome in ("answered", "failed") and not runs:
        yield "a call is answered or fails only in its handler"
    if outcome == "answered" and batch.code or outcome == "failed" and not (batch.code and call.error.startswith(batch.code)):
        if not (batch.next and outcome == "failed"):  # the worker passes on whatever error it gets
            yield "the caller gets what the handler has returned"
    if runs and all(calls[n].outcomes == ["unhandled"] for n in copies) and not lacked_room:
        yield "no handler runs for a call that is unhandled"
    if outcome == "in_doubt" and not batch.is_disturbed and call.took_ms < batch.timeout_ms - EARLY_MS:
        yield "only a crash, a broken link, a stop or a timeout causes doubt"
    undoes_its_turn = story.host == Host("Python", "durable") and batch.code and batch.key  # so the key is not used up
    may_be_undone = is_durable and batch.is_disturbed or lacked_room or undoes_its_turn
    if runs > 1 and not may_be_undone:
        yield "requests with one key share one run" if batch.key else "a handler runs once for a call"


def of_plan(story, batch, number, calls):
    """Yields the promises of its episode that a request breaks. With tiny limits, a node may refuse it, or let it wait for room."""
    call, onward = calls[number], calls[-number]
    if batch.monitors and not call.has_monitor_fired:
        yield "a monitor fires when the engine's node is away"
    if batch.within_ms and call.took_ms > batch.within_ms and (batch.to == NEIGHBOUR or not story.is_tiny):
        yield "nothing holds the call up"
    if story.is_tiny or not call.outcomes:
        return
    if call.outcomes[0] not in batch.outcomes:
        yield f"the call is {' or '.join(batch.outcomes)}"
    is_lost = call.outcomes == ["in_doubt"] and "its node does not have it any more" in call.error
    if batch.waits and call.outcomes != ["answered"] and not is_lost and call.took_ms < batch.timeout_ms - EARLY_MS:
        yield "a request to a durable engine waits for its own timeout"
    if batch.within_ms and batch.next and not (onward.runs and onward.runs[0].began_ms - call.sent_ms <= batch.within_ms):
        yield "nothing holds up what the handler sends"


def of_one_way_messages(story, batch, calls, logs):
    counts = collections.Counter(len(calls[number].runs) for number in batch.calls)
    if max(counts) > 1:
        yield "a handler runs once for a message", f"up to {max(counts)} runs"
    if counts[0] and not any(word in logs for word in ("message_lost", "message_refused", "has lost")):
        yield "no one-way message is lost silently", f"{counts[0]} of {batch.count} are lost"
    if story.host == Host("Python", "plain"):
        runs = [run for number in batch.calls for run in calls[number].runs]
        changes = sorted([(run.began_ms, 1) for run in runs] + [(run.ended_ms, -1) for run in runs if run.ended_ms])
        if (tasks := max(itertools.accumulate(change for _, change in changes), default=0)) > TASKS_MAX:
            yield "one-way messages start a limited number of tasks", f"{tasks} run at once"


def share_of(batch, calls):
    """Returns the share of its capacity that the worker answers in time, from the first timeout to the last request."""
    sent = [calls[number] for number in batch.calls]
    begin_ms, end_ms = sent[0].sent_ms + batch.timeout_ms, sent[-1].sent_ms
    answered = sum(call.outcomes == ["answered"] and begin_ms < call.sent_ms + call.took_ms <= end_ms for call in sent)
    return answered * batch.work_ms / (end_ms - begin_ms)
