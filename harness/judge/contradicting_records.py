"""Say where the first outputs of a run contradict its description: the rules of `contradictions` that read records.

    input = "json: $.order_id"      the outputs are {"order": {"id": 7}}      write input = "json: $.order.id"

A rule applies only if every record of the sample contradicts the description. Some wrong records are a finding.
"""

import json
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from onceproof.harness.codecs import schema_ids
from onceproof.harness.judge.contradictions import Contradiction, key_of
from onceproof.harness.model.applications import fields
from onceproof.harness.model.applications.selector import Selector
from onceproof.harness.model.pipelines.pipeline import Sink, Source


@dataclass(frozen=True, kw_only=True)
class Sampled:
    """A record with its `value`, and as its formats decode it.

    `id` is what its selector gives, and `refused` whether the format of values does not accept it.
    """

    value: bytes
    key_text: str | None
    value_text: str | None
    id: str | None = None
    refused: bool = False

    @property
    def selected(self) -> dict[str, str]:
        """What each selector gives that could name an id."""
        found = {f"json: {path}": each for path, each in fields.of(self.value_text).items()}
        found |= {f"key: {path}": each for path, each in fields.of(self.key_text).items()}
        whole = {"key": self.key_text, "value": None if found else self.value_text}
        return found | {name: each for name, each in whole.items() if each}


def of_format(sink: Sink, outputs: Sequence[Sampled], *, identified: bool) -> Contradiction | None:
    """Return the format of values that cannot be read as described. With `identified`, outputs name their inputs."""
    reads_value = not identified and sink.input is not None and sink.input.kind == "value"
    if not (all(each.refused for each in outputs) or (reads_value and all(each.id is None for each in outputs))):
        return None
    key, values = key_of(sink, "value_format"), [each.value for each in outputs]
    binary = sink.value.format not in ("raw", "text", "json") or sink.value.registry
    if binary and all(map(fields.of, values)):
        return Contradiction(key=key, value='"json"', seen=f"the values of {sink.name} are plain JSON")
    if sink.value.registry or not all(_is_framed(each) for each in values):
        return None
    seen = f"the values of {sink.name} begin with the id of a schema, as in the Schema Registry's wire format"
    if all(fields.of(each[schema_ids.LENGTHS[0] :]) for each in values):
        return Contradiction(key=key, value='{ name = "json", registry = true }', seen=seen)
    if sink.value.format in ("avro", "protobuf"):
        return Contradiction(key=key, value=f'{{ name = "{sink.value.format}", registry = true }}', seen=seen)
    return Contradiction(key=key, value='{ name = "avro", registry = true }', seen=seen, more=', or "protobuf"')


def _is_framed(value: bytes) -> bool:
    """A number of Kafka's serdes begins with zeros as well, and has at most eight bytes."""
    return len(value) > 8 and value[0] == 0


def of_output_ids(
    sink: Sink, outputs: Sequence[Sampled], known: Callable[[Collection[str]], Collection[str]]
) -> Contradiction | None:
    """Return where outputs have the ids of inputs, if none has one at `input`. `known` keeps those that inputs have."""
    selected = [each.selected for each in outputs]
    shared = set.intersection(*map(set, selected))
    given = {name: {each[name] for each in selected} for name in shared}
    ids = set(known(set().union(*given.values())))
    # A constant, or a small amount, may be the number of an input by chance.
    fitting = {name: len(each) for name, each in given.items() if each <= ids and 20 * len(each) > len(outputs)}
    if (most := max(fitting.values(), default=0)) < 2:
        return None
    best = fields.nearest(written(sink.input), (name for name, count in fitting.items() if count == most))
    what = "nothing" if all(each.id is None for each in outputs) else "no id of an input"
    seen = (
        f"the first outputs of {sink.name} have {what} at {written(sink.input)}, but they have the ids of inputs at "
        f"{best}"
    )
    return Contradiction(key=key_of(sink, "input"), value=json.dumps(best), seen=seen)


def of_input_ids(
    source: Source, sink: Sink, output: Sampled, inputs: Sequence[Sampled], *, short: bool
) -> Contradiction | None:
    """Return where one of these inputs has the id that an output names. `short` is as for `key_of`."""
    places = {name for each in inputs for name, text in each.selected.items() if text == output.id}
    if not (best := fields.nearest(written(source.id or sink.input), places)):
        return None
    said = f"at {written(source.id)}" if source.id else "as their numbers"
    seen = f"the outputs of {sink.name} name ids that the inputs have at {best}, and not {said}"
    return Contradiction(key=key_of(source, "id", short=short), value=json.dumps(best), seen=seen)


def written(selector: Selector | None) -> str:
    """Return a selector as a description has it."""
    if selector is None or not selector.text:
        return selector.kind if selector else ""
    return f"{'json' if selector.kind == 'value' else selector.kind}: {selector.text}"
