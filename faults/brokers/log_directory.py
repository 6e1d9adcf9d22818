"""Take a broker's log directory away, and give it back after `lasts_s`.

    [[faults]]
    name = "log-directory"
    target = "leader:output/0"
    at_s = 4
    lasts_s = 4

The directory is renamed while the broker runs, as if its mount had disappeared. The broker can still write to open
files, but cannot create new ones. Within five seconds it tries to write a checkpoint, finds that its only log directory
has failed, and shuts down (KIP-112). When the fault ends, the directory is restored and the broker is started again.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

from onceproof.faults.brokers._node import BrokerSpec, draw_broker, make_end, not_ended
from onceproof.harness.context.fault import Chance, Events, FaultContext, PlannedFault, Undo


class LogDirectory:
    """A broker loses its log directory and gets it back."""

    name: ClassVar = "log-directory"
    about: ClassVar = "Takes a broker's log directory away, so that it shuts down, and gives it back after lasts_s."
    params: ClassVar = BrokerSpec
    needs: ClassVar = frozenset({"nodes", "log-access"})

    def inject(self, context: FaultContext, fault: PlannedFault[BrokerSpec]) -> Undo:
        """Take the directory away and wait until the broker has ended; the returned function undoes both.

        Raises DeadlineError when no node has the role for 20 s, or the broker still runs after 30 s.
        """
        node = make_end(context, fault, context.nodes.take_log_directory)

        def undo() -> None:
            context.nodes.give_log_directories_back()
            context.nodes.start(node)

        return undo

    def draw(self, chance: Chance) -> Mapping[str, Any] | None:
        """Return keys that take a broker's directory for 3 to 8 seconds; None if the period already affects a node."""
        return draw_broker(chance)

    def missing(self, fault: PlannedFault[BrokerSpec], events: Events) -> str | None:
        """Return a message unless the broker ended by itself."""
        return not_ended(fault, events)


FAULT = LogDirectory()
