"""Divides the stages of an application into services, which are judged apart.

    orders ─► billing ─► invoices            two services, since both read orders
           └► shipping ─► parcels

A service is a stage whose outputs no other stage reads, with the stages before it. Those that write to the same output
are one. Stages form a single pipeline unless two read the same topic, or they promise different things. With
episodes they are never divided, since all effects of a system are compared at once.
"""

from collections import Counter
from collections.abc import Iterator, Mapping

from onceproof.harness.model.applications import templates
from onceproof.harness.model.applications.app import AppSpec
from onceproof.harness.model.applications.outputs import OutputSpec
from onceproof.harness.model.pipelines.pipeline import Guarantee, Service
from onceproof.harness.model.workload import Claim

_NAMING = ("topic", "table", "file", "service", "store")


def are_several(app: AppSpec) -> bool:
    """Return whether the stages of an application are divided."""
    read = Counter(name for stage in app.stages.values() for name in set(stage.reads))
    promises = {(each.guarantee, each.claim) for each in map(app.of_stage, app.stages)}
    return max(read.values(), default=0) > 1 or len(promises) > 1


def writes(app: AppSpec, name: str, outputs: Mapping[str, OutputSpec]) -> tuple[str, ...]:
    """Return the outputs of a stage: those it lists, or else those that its own texts name and it does not read."""
    stage = app.stages[name]
    texts = [*stage.command, *stage.env.values()]
    named = {each for text in texts for each in templates.placeholders(text)}
    named |= {each for it in app.files if f"file:{it}" in named for each in templates.placeholders(app.template(it))}
    found = (each for each in outputs if any(f"{kind}:{each}" in named for kind in _NAMING))
    return stage.writes or tuple(each for each in found if each not in stage.reads)


def services(app: AppSpec, outputs: Mapping[str, OutputSpec]) -> list[Service]:
    """Return the services of an application, without their `outputs`; none if it is a single pipeline."""
    if not are_several(app):
        return []
    written = {name: set(writes(app, name, outputs)) for name in app.stages}
    read = {each for stage in app.stages.values() for each in stage.reads}
    ends: list[list[str]] = []
    for name in (name for name in app.stages if written[name].isdisjoint(read)):
        joined = [each for each in ends if any(written[other] & written[name] for other in each)]
        ends = [*(each for each in ends if each not in joined), [*(it for each in joined for it in each), name]]
    found = []
    for last in ends:
        names = _with_earlier(app, written, set(last))
        stages = [app.of_stage(name) for name in app.stages if name in names]
        claim = common_claim([each.claim for each in stages])
        found.append(
            Service(
                name=last[0],
                stages=tuple(name for name in app.stages if name in names),
                sinks=tuple(each for each in outputs if any(each in written[name] for name in names)),
                guarantee=weakest([each.guarantee for each in stages]),
                claim=Claim(position="transactional") if claim == Claim() and len(stages) > 1 else claim,
            )
        )
    return found


def _with_earlier(app: AppSpec, written: Mapping[str, set[str]], names: set[str]) -> set[str]:
    read = {each for name in names for each in app.stages[name].reads}
    more = {name for name in app.stages if written[name] & read} - names
    return _with_earlier(app, written, names | more) if more else names


def weakest(guarantees: list[Guarantee]) -> Guarantee:
    """Return the first guarantee that is less than exactly-once, or that."""
    return next((each for each in guarantees if each != "exactly-once"), "exactly-once")


def common_claim(claims: list[Claim]) -> Claim:
    """Return what all of these claim. Where their offsets are in different places, they may be anywhere."""
    positions = {each.position for each in claims}
    position = positions.pop() if len(positions) == 1 else "group"
    return Claim(transactional=all(each.transactional for each in claims), position=position)


def problems(
    app: AppSpec, outputs: Mapping[str, OutputSpec], origins: Mapping[str, tuple[str, ...]], *, are_divided: bool
) -> Iterator[str]:
    """Yield what keeps services from being judged apart, as `key: problem`. `origins` has the inputs of each output."""
    for name, stage in app.stages.items():
        for written in stage.writes:
            if written not in outputs and "." not in written:
                yield f"app.stages.{name}.writes: {written}; allowed: {', '.join(outputs)}"
        if are_divided and not writes(app, name, outputs):
            yield (
                f"app.stages.{name}.writes: missing; allowed: the outputs that this stage writes, from among "
                f"{', '.join(outputs)}"
            )
    if not are_divided:
        return
    found = services(app, outputs)
    for name in app.stages:
        if not any(name in each.stages for each in found):
            yield (
                f"app.stages.{name}: its outputs lead back to it; allowed: a chain whose last stage has outputs that "
                "no stage reads, or any graph if the inputs have `samples`"
            )
    for name in (name for name in outputs if found and not any(name in each.sinks for each in found)):
        yield f"outputs.{name}: no stage writes it; allowed: that name in `writes` of a stage"
    for service in found:
        where, read = f"app.stages.{service.name}", [it for name in service.stages for it in app.stages[name].reads]
        for twice in (name for name, count in Counter(read).items() if count > 1):
            says = f"{twice} is read twice on the way to {', '.join(service.sinks)}"
            yield f"{where}.reads: {says}; allowed: such a diamond only if the inputs have `samples`"
        if len({app.of_stage(name).guarantee for name in service.stages} - {"exactly-once"}) > 1:
            yield f"{where}.guarantee: at-least-once and at-most-once in one chain; allowed: one of them"
        if all(outputs[name].internal for name in service.sinks):
            yield f"{where}.writes: all of these outputs are internal; allowed: at least one output that is not"
        for name in service.sinks:
            if outputs[name].instead_of not in ("", *service.sinks):
                yield f"outputs.{name}.instead_of: allowed: an output of the same service, {', '.join(service.sinks)}"
            if read and not outputs[name].internal and set(origins[name]).isdisjoint(read) and outputs[name].input:
                yield f"outputs.{name}.from_inputs: {', '.join(origins[name])}; allowed: what {service.name} reads"
