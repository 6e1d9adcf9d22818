"""The keys of a store, which `store = { name = "…", … }` of an output gives. `harness/context/store.py` opens one."""

from collections.abc import Sequence
from typing import Annotated, Protocol, runtime_checkable

from pydantic import Field

from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.spec import Strict


class StoreSpec(Strict):
    """The keys of a store, beside `name`. They are stored with a run, so a secret is given as `{env:NAME}`."""

    def problem(self, *, run: bool) -> str:  # noqa: ARG002
        """Return why these keys do not suit a run, or else `reconcile`, as `key: problem`; empty if they do."""
        return ""

    def require(self) -> None:
        """Fetch what these keys name, before a run or a reconciliation begins. Raises BadInput when it is missing."""

    def texts(self) -> Sequence[str]:
        """Return those of its values that may have placeholders of `[app]`."""
        return ()


class DependencyTableSpec(StoreSpec):
    """The keys of a store whose output is a table of a dependency.

    - `dependency`: the name of the dependency.
    - `table`: the name of the table in it.
    """

    dependency: Annotated[str, Field(max_length=200)] = ""
    table: Annotated[str, Field(max_length=400)] = ""

    def problem(self, *, run: bool) -> str:
        """Return why these keys name no table."""
        return "" if self.dependency and self.table and run else "dependency: allowed only in a run, and with `table`"


class FolderSpec(StoreSpec):
    """The key of a store that is a folder.

    - `path`: for `reconcile`, the folder; `{env:NAME}` is an environment variable. A run provides an empty one.
    """

    path: Annotated[str, Field(max_length=4_000, pattern=r"^[^\x00]*$")] = ""

    def problem(self, *, run: bool) -> str:
        """Return why `path` is missing, or must not be given."""
        if run:
            return "path: allowed only for reconcile, since a run provides its own empty folder" if self.path else ""
        if "://" in self.path:
            return "path: this is a URL; allowed: a folder on this machine"
        return "" if self.path else 'no folder is named; allowed here: store = { name = "…", path = "FOLDER" }'


@runtime_checkable
class Selecting(Protocol):
    """A store with selectors of its own, such as `path: REGEX` for the call of a service."""

    def wrong_selector(self, text: str) -> str:
        """Return why its rows cannot have a selector; empty if they can."""
        ...

    def selector(self, text: str, selectors: Sequence[str]) -> Selector | None:
        """Return where a row has what one of an output's `selectors` means; None if that is as in any record."""
        ...
