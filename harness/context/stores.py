"""Open the outputs of a pipeline in their stores."""

from collections.abc import Sequence
from typing import cast

from onceproof.harness.context.store import Opened, Place, Requiring, RunSite, Store
from onceproof.harness.model import registry
from onceproof.harness.model.pipeline import Endpoint


def opened(endpoint: Endpoint, run: RunSite | None = None, selectors: Sequence[str] = ()) -> Opened:
    """Return an output of a run, or one that exists without. Raises BadInput when its store is not installed."""
    store = cast(Store, registry.store(endpoint.kind))
    place = Place(
        name=endpoint.name, location=endpoint.location, partitions=endpoint.partitions, selectors=selectors, run=run
    )
    return store.open(store.params.model_validate(endpoint.params), place)


def require(endpoint: Endpoint) -> None:
    """Raise Unavailable when this machine lacks what the store of an output needs."""
    if isinstance(store := registry.store(endpoint.kind), Requiring):
        store.require()
