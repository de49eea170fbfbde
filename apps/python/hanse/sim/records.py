"""What has happened in a run, as ordinary data."""

from __future__ import annotations

import html
from pathlib import Path
from typing import Any

from ..event_fields import values_of
from ..values import Identity, dict_of, identity_if_possible

OUTCOMES = "ok", "failed", "unknown"


class Record(dict[str, Any]):
    """A dict whose items are also attributes. A list of them is what `pandas.DataFrame` takes."""

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            raise AttributeError(f"there is no field {name!r}; there are: {', '.join(self)}") from None


class Run:
    """One run of a scenario. Times are milliseconds since it began. A judge gets the run so far, which has no report,
    picture or logs yet."""

    def __init__(self, record: dict[str, Any]):
        self.seed: int = record["seed"]
        self.nodes: list[str] = record["nodes"]
        self.faulty: list[str] = record["faulty"]  # these nodes are Byzantine
        self.report = Record()  # that of `hanse sim run --report`
        self.problem = ""  # why it has failed
        self.picture: Path | None = None  # the file, if one is kept
        self.logs: dict[str, str] = {}  # by node, with what its programs have printed
        self._page = ""
        self._events = list(map(_event_of, record["events"]))
        self._calls = list(map(_call_of, record["calls"]))
        self._faults: list[dict[str, Any]] = record["faults"]
        self._read: set[int] = set()  # the ids of the events and answered calls that a caller has got
        self._missed: set[str] = set()  # in words: the names for which a caller has asked in vain

    def events(self, name: str | None = None) -> list[Record]:
        """Returns the events of correct nodes in their order: `at_ms`, `node`, `event`, `engine` and their own fields."""
        found = [event for event in self._events if name in (None, event["event"]) and event["node"] not in self.faulty]
        self._read.update(map(id, found))
        if name is not None and not found:
            self._missed.add(f'event "{name}"')
        return found

    def calls(self, operation: str | None = None, *, outcome: str | None = None) -> list[Record]:
        """Returns the calls of the steps `call` and `load`: `at_ms`, `ended_ms`, `caller`, `to`, `protocol`, `operation`,
        `arguments`, `result`, `error` and `outcome`. That is what a checker of histories knows of the call's effect, in Jepsen's
        words: "ok", "failed" for certainly none, or "unknown". It differs from `hanse.outcome_of`, which says who has ended a call."""
        if outcome not in (None, *OUTCOMES):
            raise ValueError(f"an outcome is one of {', '.join(OUTCOMES)}, not {outcome!r}")
        found = [call for call in self._calls if operation in (None, call["operation"]) and outcome in (None, call["outcome"])]
        self._read.update(id(call) for call in found if call["outcome"] == "ok")
        if operation is not None and all(call["operation"] != operation for call in self._calls):
            self._missed.add(f'call "{operation}"')
        return found

    def faults(self) -> list[Record]:
        """Returns the faults: `kind`, `place`, `detail`, `at_ms` and `ended_ms`, which is None while one lasts."""
        return [Record(kind=f["kind"], place=f["place"], detail=f["detail"], at_ms=f["from_us"] / 1000,
                       ended_ms=None if f["to_us"] is None else f["to_us"] / 1000) for f in self._faults]

    def figures(self) -> list[Record]:
        """Returns what each `load` has measured: `seed`, `step`, `calls`, `failed`, `p50_us` and more."""
        return [Record({"seed": self.seed, "step": step["name"]} | step["figures"])
                for step in self.report.get("steps", ()) if "figures" in step]

    def __repr__(self) -> str:
        return f"<run of seed {self.seed}: {len(self._events)} events, {len(self._calls)} calls, {len(self._faults)} faults>"

    def _repr_html_(self) -> str | None:
        """Shows the picture in a notebook."""
        if not self._page:
            return None
        return f'<iframe sandbox="allow-scripts" style="width: 100%; height: 640px" srcdoc="{html.escape(self._page)}"></iframe>'


def _event_of(line: dict[str, Any]) -> Record:
    event = Record(at_ms=line["at_us"] / 1000, node=line["node"], event=line["event"])
    for name, value in values_of(line["fields"]).items():
        while name in event:
            name += "_"
        event[name] = value
    return event


def _call_of(line: dict[str, Any]) -> Record:
    body, reply = _value_of(line["body"]), _value_of(line["reply"] or [])
    is_named = bool(body) and isinstance(body[0], str)
    return Record(at_ms=line["at_us"] / 1000, ended_ms=(line["at_us"] + line["took_us"]) / 1000, caller=line["from"],
                  to=line["to"], protocol=line["protocol"], operation=body[0] if is_named else "", arguments=body[is_named:],
                  result=reply[0] if len(reply) == 1 else tuple(reply) or None, error=line["error"], outcome=line["outcome"])


def _value_of(spelt: Any) -> Any:
    """Reads a value in the JSON of bodies, which has a spelling for each value that JSON lacks."""
    if isinstance(spelt, list):
        return list(map(_value_of, spelt))
    if not isinstance(spelt, dict):
        return spelt
    if "$bytes" in spelt:
        return identity_if_possible(bytes.fromhex(spelt["$bytes"]))
    if "$identity" in spelt:
        return Identity(spelt["$identity"])
    if "$float" in spelt:
        return float(spelt["$float"])
    return dict_of([(_value_of(key), _value_of(item)) for key, item in spelt.get("$map", spelt.items())])
