"""The settings of a share group for its dead letters, and the wrong ones, of which a broker tells only its log."""

import re
from collections.abc import Iterator

from onceproof.harness.model.pipelines.pipeline import Pipeline
from onceproof.harness.model.spec import TOPIC, ClusterSpec

TOPIC_SETTING = "errors.deadletterqueue.topic.name"
COPY_SETTING = "errors.deadletterqueue.copy.record.enable"
_OF_DEAD_LETTERS = "errors.deadletterqueue."
_PREFIX, _DEFAULT_PREFIX = f"{TOPIC_SETTING}.prefix", "dlq."


def problems(cluster: ClusterSpec, pipeline: Pipeline) -> Iterator[str]:
    """Yield the wrong keys. The prefix that an existing cluster requires is not known."""
    prefix = "" if cluster.bootstrap else str(cluster.settings.get(_PREFIX, _DEFAULT_PREFIX))
    for key, value in (setting for stage in pipeline.stages for setting in stage.group_config.items()):
        where = f'app.group_config."{key}"'
        names_topic = key == TOPIC_SETTING and value != ""  # Kafka's default is empty, and means no dead letters
        if key.startswith(_OF_DEAD_LETTERS) and key not in (TOPIC_SETTING, COPY_SETTING):
            yield f"{where}: a group has no such setting; allowed: {TOPIC_SETTING}, {COPY_SETTING}"
        elif key == COPY_SETTING and value.lower() not in ("true", "false"):
            yield f"{where}: {value!r}; allowed: true, false"
        elif names_topic and not re.fullmatch(TOPIC, value):
            yield f"{where}: {value!r} is no name of a topic; allowed: letters, digits, '.', '_' and '-'"
        elif names_topic and not value.startswith(prefix):
            allowed = f'a name that begins with {prefix}, or another "{_PREFIX}" in [cluster.settings]'
            yield f"{where}: {value!r}, to which brokers write no dead letters; allowed: {allowed}"
