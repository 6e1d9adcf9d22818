"""The samples of a service and its description, as `init` drafts it and as its owner answers the questions."""

from onceproof.harness.episodes import requests
from onceproof.harness.episodes.fields import Step, list_fields

API = "api"
EXACTLY_ONCE = "exactly-once"
AT_LEAST_ONCE = "at-least-once"
AT_MOST_ONCE = "at-most-once"


class Description:
    """`steps` are the samples, and `fields` those that are renamed."""

    def __init__(self, *, is_idempotent):
        self.steps = []
        self.fields = []
        self._is_idempotent = is_idempotent
        self._requests = []
        self._programs = {}
        self._outputs = {}
        self._waivers = {}
        self.lease_s = 0
        self._episodes = {}

    def add_record(self, topic, key, value):
        self.steps.append(Step(source=topic, record={"key": key, "value": value, "headers": {}}))

    def add_request(self, method, path, body=None, *, has_effect=True):
        position = len(self._requests) + 1
        has_key = self._is_idempotent and method != "GET"
        headers = {"idempotency-key": f"key-{900 + position}"} if has_key else {}
        self._requests.append(requests.Request(method=method, path=path, headers=headers, body=body))
        self.steps = requests.as_steps(API, self._requests)
        if not has_effect:
            self._episodes.setdefault("without_effect", []).append(position)

    def rename(self, *ids):
        """Rename each field in which a sample has one of these ids, and the idempotency keys."""
        fields = {
            (step.source, path)
            for step in self.steps
            for path, value in list_fields(step.record)
            if value in ids or path == "headers.idempotency-key"
        }
        self.fields = sorted(fields)

    def add_program(self, name, *, reads):
        self._programs[name] = {"command": [f"./{name}", "{bootstrap}", "{database}"], "reads": reads, "writes": []}
        if reads != [API]:
            self._programs[name]["group"] = name

    def add_table(self, program, name, guarantee=EXACTLY_ONCE):
        self._add_output(program, name, guarantee, jdbc="{database}")

    def add_topic(self, program, name, guarantee, *, is_reached=True):
        self._add_output(program, name, guarantee, **({} if is_reached else {"each": "0..1"}))

    def add_api(self, program, name, guarantee, **service):
        self._programs[program]["command"].append(f"{{service:{name}}}")
        self._add_output(program, name, guarantee, service=service or True)

    def waive(self, name, reason):
        self._waivers[name] = reason

    def allow_ending(self, field, *values):
        self._episodes.setdefault("endings", {})[field] = list(values)

    def as_mapping(self, *, promises_to_finish=True):
        """Return what its TOML file would have. An owner who promises that says how long its leases are, too."""
        finishes = {"always_finishes": True} if promises_to_finish else {}
        done = {"done": {"by": f"quiet: {self.lease_s + 60}s"}} if promises_to_finish and self.lease_s > 60 else {}
        return {
            "name": "drawn",
            "about": "A drawn service.",
            "app": self._app(),
            "workload": {"database": "postgresql"},
            "inputs": {step.source: self._input(step.source) for step in self.steps},
            "outputs": self._outputs,
            "episodes": self._episodes | finishes,
            "effects": {"waive": self._waivers},
            **done,
        }

    def _add_output(self, program, name, guarantee, **keys):
        self._programs[program]["writes"].append(name)
        self._outputs[name] = keys if guarantee == EXACTLY_ONCE else {**keys, "guarantee": guarantee}

    def _app(self):
        app = {"names": "fixed", "transactional": False, "idempotent": self._is_idempotent}
        first, *others = self._programs.values()
        if others:
            return {**app, "stages": self._programs}
        if "group" in first:
            return {**app, "command": first["command"], "group": first["group"], "position": "group"}
        return {**app, "command": first["command"]}

    def _input(self, name):
        rename = [path for source, path in self.fields if source == name]
        table = {"samples": f"samples/{name}.jsonl", "rename": rename}
        return {"http": 8080, **table} if name == API else table
