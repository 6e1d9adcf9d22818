"""What a fault does to a run, as far as code outside of the fault must know it. No such code asks for a fault's name.

    class Flood:
        def traits(self, spec: FloodSpec) -> FaultTraits:
            return FaultTraits(stops_commits=spec.topic == "output")

plan.json has the traits of a fault by file, since no file is loaded when a run is judged.
"""

from collections.abc import Iterable
from typing import Annotated, Literal

from pydantic import Field

from onceproof.harness.artifacts import versions
from onceproof.harness.base import foreign
from onceproof.harness.base.errors import BadInput
from onceproof.harness.model import registry
from onceproof.harness.model.applications.inputs import Never
from onceproof.harness.model.spec import FaultSpec, RecordedFault, Strict
from onceproof.harness.model.system import Capability


class FaultTraits(Strict):
    """The traits of a fault with its keys. By default it has none.

    - `needs`: the capabilities that it needs with these keys, beside its own `needs`.
    - `before_load`: it is injected when the workers are ready, before the first input is sent, so that it can hit their
      first commit. It has `at_s = 0`, and as a plan or a cell it can only begin a run.
    - `backlog`: with `before_load`, it can be injected before an application starts. The load then begins before the
      instances do, so that their first batch has rows.
    - `before_start`: with `before_load`, it is injected before an application first starts, and is over before the
      standard of its episodes is measured.
    - `sweeps`: with `before_load`, it aims at recorded operations, and sends episodes of its own.
    - `one_worker`: it takes all requests between brokers for those of the run's only worker.
    - `stops_commits`: no transaction can be committed while it lasts.
    - `refuses_writes`: the output that its `FaultTarget` has as `role` refuses writes while it lasts.
    - `holds_write`: it hits only when a write comes, and holds that write.
    - `kills`: the node that it is aimed at is killed.
    - `breaks_producers`: the generator's producer may fail for good, and is then replaced.
    - `moves_offsets`: an offset may be gone afterwards, or belong to another record.
    - `delays_requests`: it delays requests at random, so a write-up looks for known bugs among them.
    - `upgrades_to`: the Kafka release that the brokers run afterwards.
    - `raises_feature`: the feature that it raises.
    - `feature_level`: the level of that feature afterwards; None for the highest.
    - `dependency`: the dependency whose links it acts on.
    - `repeats_inputs`: inputs come again, at the same offsets (`rewound`), at new ones (`resent`), or as requests
      (`retried`).
    - `topic`: the topic or table that the remaining traits are about, by the pipeline's name of it.
    - `deletes_records`: it deletes the oldest records.
    - `adds_partitions`: how many partitions it adds.
    - `recreates_topic`: it deletes the topic and creates it again.
    - `brings`: what the input gets, as its key `never` names it. Without `topic`, the input is the first table.
    """

    needs: tuple[Capability, ...] = ()
    before_load: bool = False
    backlog: bool = False
    before_start: bool = False
    sweeps: bool = False
    one_worker: bool = False
    stops_commits: bool = False
    refuses_writes: bool = False
    holds_write: bool = False
    kills: bool = False
    breaks_producers: bool = False
    moves_offsets: bool = False
    delays_requests: bool = False
    upgrades_to: Annotated[str, Field(pattern=f"^({versions.VERSION})?$")] = ""
    raises_feature: str = ""
    feature_level: int | None = None
    dependency: str = ""
    repeats_inputs: Literal["rewound", "resent", "retried"] | None = None
    topic: str = ""
    deletes_records: bool = False
    adds_partitions: Annotated[int, Field(ge=0, le=63)] = 0
    recreates_topic: bool = False
    brings: Never | None = None

    @property
    def odd_records(self) -> bool:
        """Whether the input gets tombstones, records without a key, or poison records."""
        return self.brings in ("tombstone", "null-key", "poison")


NONE = FaultTraits()


def of(spec: FaultSpec) -> FaultTraits:
    """Return the traits of a fault. Raises BadInput if its method `traits` fails, or returns something else."""
    if isinstance(spec, RecordedFault):
        return spec._traits or NONE
    fault, what = registry.fault(spec.name), f"fault {spec.name!r}: traits"
    found = foreign.call(what, lambda: getattr(fault, "traits", lambda _: NONE)(spec))
    if not foreign.call(what, lambda: isinstance(found, FaultTraits)):
        raise BadInput(f"{what}: expected a FaultTraits; got {foreign.shown(found)}")
    return found


def record(spec: FaultSpec, stored: FaultTraits) -> None:
    """Give a fault by file, as a run folder has it, the traits that were stored with it."""
    if isinstance(spec, RecordedFault):
        spec._traits = stored


def upgrades(faults: Iterable[FaultSpec]) -> list[str]:
    """Return the releases to which these faults upgrade the brokers, in their order."""
    return [release for each in faults if (release := of(each).upgrades_to)]
