"""The engines of theatre.py. Each visit at the desk is an object that locks a seat of a hall, and unlocks it whatever the outcome
was. Both engines book what they do in their stores."""

import collections
import dataclasses

import hanse

PROTOCOL = "box_office/1.0"


@dataclasses.dataclass
class Plan:
    number: int = 0
    hall: str = ""
    seat: str = ""
    timeout: float | None = None
    stay: float = 0.0  # the seconds between the lock and the unlock
    luggage_bytes: int = 0
    is_for_ghost: bool = False  # its hall does not exist


@dataclasses.dataclass
class Seat:
    holder: int = 0
    last_note: int = 0
    count: int = 0  # of tickets or sweeps


@dataclasses.dataclass
class RenamedSeat:
    holder: int = 0
    last_note: int = 0
    tickets: int = 0


@dataclasses.dataclass
class Poster:
    title: str = ""


class Bookkeeper:
    def __init__(self, context: hanse.Context):
        self.context, self.store = context, context.store

    def books(self, caller: str):
        return dict(self.store.scan())

    def set_broken(self, caller: str, keys: list[str]) -> None:
        self.store["broken"] = keys

    def _book(self, column, number):
        self.store[f"{column}/{number}"] = self.store.get(f"{column}/{number}", 0) + 1

    def _touch(self, key):
        if key in self.store.get("broken", []):
            raise OSError(f"{key} is broken")


class Hall(Bookkeeper):
    def __init__(self, context: hanse.Context):
        super().__init__(context)
        context.hold_failed_objects()
        self._lock_runs = collections.Counter()

    def lock(self, caller: str, seat: hanse.Object[Seat], visit: int, luggage: bytes) -> None:
        self._lock_runs[seat.key] += 1
        self._touch(seat.key)
        if seat.state.holder:
            return seat.wait_in_line()
        seat.state.holder = visit
        self._book("locked", visit)

    def unlock(self, caller: str, seat: hanse.Object[Seat], visit: int) -> None:
        self._touch(seat.key)
        if seat.state.holder == visit:
            seat.state.holder = 0

    def note(self, caller: str, seat: hanse.Object[Seat], number: int) -> None:
        self._touch(seat.key)
        self._book("noted" if number > seat.state.last_note else "noted late", number)
        seat.state.last_note = number

    def glance(self, caller: str, seat: hanse.Object[Seat], number: int) -> None:
        if seat.state.holder:
            return seat.postpone()
        self._book("glanced", number)

    def sweep(self, caller: str, seat: hanse.Object[Seat], seconds: float) -> None:
        if "broom" in self.store.get("broken", []):
            raise hanse.Error("engine_error", "the broom is broken")  # any error of a timer holds its key
        seat.state.count += 1
        seat.set_timer("sweep", seconds, self.sweep, seconds)

    def buy(self, caller: str, seat: hanse.Object[Seat]) -> int:
        seat.state.count += 1
        return seat.state.count

    def peek(self, caller: str, seat: hanse.Object[Seat]):
        return seat.state

    def read_poster(self, caller: str, seat: hanse.Object[Poster]) -> str:
        return seat.state.title

    def catalogue(self, caller: str, size: int) -> bytes:
        return bytes(size)

    def lock_runs(self, caller: str, key: str) -> int:
        return self._lock_runs[key]


class NextHall(Hall):
    """A new version, whose author has renamed a field and forgotten the stored states."""

    def peek(self, caller: str, seat: hanse.Object[RenamedSeat]):
        return seat.state.tickets


class Desk(Bookkeeper):
    """The desk does not hold failed objects, so it gives up a continuation that keeps failing. Callers may repeat their calls."""

    def visit(self, caller: str, visit: hanse.Object[Plan], plan: Plan) -> None:
        if self._begins(plan.number):
            visit.state = plan
            question = visit.ask(plan.hall, PROTOCOL, "lock", plan.seat, plan.number, bytes(plan.luggage_bytes))
            question.then(self._locked, timeout=plan.timeout)

    def _locked(self, visit: hanse.Object[Plan], outcome: None | hanse.Failure) -> None:
        self.store[f"outcome/{visit.key}"] = "locked" if outcome is None else outcome.code
        if visit.state.is_for_ghost:
            return self._end(visit)
        visit.set_timer("stay", visit.state.stay if outcome is None else 0, self._leave)

    def _leave(self, visit: hanse.Object[Plan]) -> None:
        visit.ask(visit.state.hall, PROTOCOL, "unlock", visit.state.seat, visit.state.number).then(self._unlocked)

    def _unlocked(self, visit: hanse.Object[Plan], outcome: None | hanse.Failure) -> None:
        if outcome is None:
            return self._end(visit)
        visit.set_timer("stay", 0.5, self._leave)

    def collect(self, caller: str, visit: hanse.Object[Plan], hall: str, size: int) -> None:
        if self._begins(visit.key):
            visit.ask_each([hall] * 3, PROTOCOL, "catalogue", size).then(self._collected)

    def _collected(self, visit: hanse.Object[Plan], *catalogues: bytes | hanse.Failure) -> None:
        self._touch(visit.key)
        self.store[f"collected/{visit.key}"] = sum(len(catalogue) for catalogue in catalogues if catalogue)
        self._end(visit)

    def note(self, caller: str, hall: str, seat: str, number: int) -> None:
        if number > self.store.get("last note", 0):
            self.store["last note"] = number
            self._book("sent", number)
            self.context.send(hall, PROTOCOL, "note", seat, number)

    def _begins(self, number):
        is_new = f"begun/{number}" not in self.store
        self.store[f"begun/{number}"] = 1
        return is_new

    def _end(self, visit):
        self._book("ended", visit.key)
        visit.done()
