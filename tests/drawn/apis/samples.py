"""The requests of one session with a drawn API, and their file in each format.

A later request names an id of the server as its format usually does: by a variable, or by the value that was recorded.
"""

import json
import uuid
from dataclasses import dataclass, field

from tests.drawn.names import renamed


@dataclass(frozen=True, kw_only=True)
class Sample:
    """`new_id` is the id of the entity that it has created when it was recorded."""

    method: str
    path: str
    headers: dict[str, str] = field(default_factory=dict)
    body: dict | None = None
    new_id: str | int | None = None


def _draw_uuid(dice):
    return str(uuid.UUID(int=dice.getrandbits(128), version=4))


def _draw_two(dice, patterns):
    pattern = dice.choice(patterns)
    return [pattern.format(number=number, uuid=_draw_uuid(dice)) for number in dice.sample(range(1000, 5000), 2)]


def _draw_ids(dice, kind):
    if kind == "serial":
        first = dice.choice([1, 17, 5001])
        return [first, first + 1]
    return _draw_two(dice, ["{uuid}"] if kind == "uuid" else ["A-{number}", "ord{number}", "{uuid}"])


def draw_samples(dice, drawn, names):
    """Two entities are created. The first is then changed and read, if the API can do that."""
    ids = _draw_ids(dice, drawn.ids)
    owners = _draw_two(dice, ["C-{number}", "user{number}@example.com", "{uuid}"])
    amounts = dice.sample(range(20, 1000), 4)
    first_path = f"{names.collection_path}/{ids[0]}"

    def write(method, path, body, new_id=None):
        headers = {"Content-Type": "application/json"}
        if drawn.idempotence == "key":
            headers[names.key_header] = _draw_uuid(dice)
        return Sample(method=method, path=path, headers=headers, body=renamed(body, names.fields), new_id=new_id)

    samples = []
    for entity_id, owner in zip(ids, owners, strict=True):
        own_id = {"id": entity_id} if drawn.ids == "client" else {}
        samples.append(
            write("POST", names.collection_path, own_id | {"owner": owner, "amount": amounts.pop()}, entity_id)
        )
    for version in range(1, dice.choice([2, 3])):
        expected = {"version": version} if drawn.idempotence == "version" else {}
        if drawn.change == "put":
            samples.append(write("PUT", first_path, {"amount": amounts.pop()} | expected))
        elif drawn.change == "add":
            samples.append(write("POST", f"{first_path}/{names.addition}", {"amount": amounts.pop()}))
    if drawn.has_reads:
        samples.append(Sample(method="GET", path=first_path))
    if drawn.has_reads and drawn.has_total:
        samples.append(Sample(method="GET", path=names.total_path))
    return samples


def _replace_first_path(path, samples, replacement):
    first = samples[0]
    return path.replace(f"{first.path}/{first.new_id}", replacement)


def _http_file(samples, drawn, names):
    by_id = f"{names.collection_path}/{{{{step1.response.body.$.{names.fields['id']}}}}}"
    reference = by_id if drawn.id_place == "body" else "{{step1.response.headers.Location}}"
    lines = [f"@base = http://localhost:{names.port}", ""]
    for number, sample in enumerate(samples, 1):
        path = sample.path if drawn.ids == "client" else _replace_first_path(sample.path, samples, reference)
        lines += ["###", f"# @name step{number}", f"{sample.method} {{{{base}}}}{path}"]
        lines += [f"{name}: {value}" for name, value in sample.headers.items()]
        if sample.body:
            lines += ["", json.dumps(sample.body, indent=2)]
        lines.append("")
    return "\n".join(lines)


def _json_lines(samples, drawn, names):
    """This format records no headers of a response, so a Location needs a reference."""
    lines = []
    for sample in samples:
        path = sample.path
        if drawn.ids != "client" and drawn.id_place == "location":
            path = _replace_first_path(path, samples, "{{1.headers.location}}")
        request = {"method": sample.method, "url": f"http://localhost:{names.port}{path}", "headers": sample.headers}
        if sample.body:
            request["body"] = sample.body
        if sample.new_id and drawn.id_place == "body":
            request["response"] = {names.fields["id"]: sample.new_id} | sample.body
        lines.append(f"{json.dumps(request)}\n")
    return "".join(lines)


def _har_entry(sample, drawn, names):
    headers = sample.headers | {"User-Agent": "Mozilla/5.0"}
    request = {
        "method": sample.method,
        "url": f"http://localhost:{names.port}{sample.path}",
        "headers": [{"name": name, "value": value} for name, value in headers.items()],
    }
    if sample.body:
        request["postData"] = {"mimeType": "application/json", "text": json.dumps(sample.body)}
    response = {"status": 201 if sample.new_id else 200}
    if sample.new_id and drawn.id_place == "location":
        response["headers"] = [{"name": "Location", "value": f"{sample.path}/{sample.new_id}"}]
    elif sample.new_id:
        entity = {names.fields["id"]: sample.new_id} | sample.body
        response["content"] = {"mimeType": "application/json", "text": json.dumps(entity)}
    return {"request": request, "response": response}


def _har_file(samples, drawn, names):
    icon = Sample(method="GET", path="/favicon.ico")
    entries = [_har_entry(sample, drawn, names) for sample in (icon, *samples)]
    return json.dumps({"log": {"version": "1.2", "entries": entries}}, indent=2)


def file_text(samples, drawn, names):
    write = {"http": _http_file, "har": _har_file, "jsonl": _json_lines}[drawn.samples]
    return write(samples, drawn, names)
