"""Take part in a Hanse network from Python: call and host engines, follow topics, store content.

    async with hanse.connect() as node:
        @node.engine("calculator/1.0")
        class Calculator:
            def add(self, caller: str, a: int, b: int) -> int:
                return a + b

        print(await node.remote(Calculator).add(3, 4))

`connect` needs a node of the same user on this machine: `hanse node run`. `start` runs a node of the program's own.
"""

from . import sim
from .callers import Caller, Member
from .committees import Committee
from .deadlines import time_left
from .declared import convert
from .domains import Domain
from .durable import Context, GivenUp, Store
from .engines import Engine
from .errors import Error
from .node import Node, connect
from .objects import Conversation, Failure, Object, Promise, engine_for
from .outcomes import Outcome, outcome_of
from .process import OwnNode, start
from .publishers import Publisher
from .remotes import Remote
from .senders import Sender
from .settings import parameters
from .signed import Collector, Group, Key, Signed, seal
from .structs import Struct
from .topics import Event, Events, EventsAndGaps, Gap, Topic
from .values import Identity

__all__ = ["Caller", "Collector", "Committee", "Context", "Conversation", "Domain", "Engine", "Error", "Event", "Events", "EventsAndGaps",
           "Failure", "Gap", "GivenUp", "Group", "Identity", "Key", "Member", "Node", "Object", "Outcome", "OwnNode", "Promise",
           "Publisher", "Remote", "Sender", "Signed", "Store", "Struct", "Topic", "connect", "convert", "engine_for", "outcome_of",
           "parameters", "seal", "sim", "start", "time_left"]
