"""Where a pipeline keeps how far it has come with its inputs. Each kind is a module, and a line in `_KINDS`."""

from collections.abc import Callable, Mapping

from onceproof.harness.cluster.input_progress.group_offsets import GroupOffsets
from onceproof.harness.cluster.input_progress.protocol import InputProgress, Reader
from onceproof.harness.cluster.input_progress.share_group import ShareGroup
from onceproof.harness.cluster.input_progress.stored_offsets import StoredOffsets
from onceproof.harness.model.workload import Claim

_KINDS: Mapping[str, Callable[[Reader], InputProgress]] = {"database": StoredOffsets}


def of(claim: Claim, reader: Reader) -> InputProgress:
    """Return the progress of a stage of a pipeline with this claim. Unless it names another kind, a group has it."""
    return ShareGroup(reader) if reader.share else _KINDS.get(claim.position, GroupOffsets)(reader)
