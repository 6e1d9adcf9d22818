"""The old names in the results of a run."""

from onceproof.harness.record.results import CheckResult


class CheckResultMembers(CheckResult):
    """The old members of `CheckResult`."""

    @property
    def counts(self) -> dict[str, int]:
        """The earlier name of `compared`."""
        return self.compared
