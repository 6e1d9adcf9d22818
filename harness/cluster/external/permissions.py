"""Say which ACL is missing when a cluster does not let a topic be read."""

from onceproof.harness.base.errors import BadInput, suggestion
from onceproof.harness.cluster.admin_api.admin import Admin
from onceproof.harness.cluster.admin_api.described import Topic


def acl(topic: str) -> str:
    """Return the name of the ACL that reading a topic needs; it implies Describe."""
    return f"the ACL Read on Topic {topic}"


def readable(admin: Admin, name: str) -> Topic:
    """Return a topic. Raises BadInput when it does not exist, or may not be read."""
    topic = admin.describe([name])[name]
    if not topic.exists:
        raise BadInput(f"topic {name[:250]}: no such topic{suggestion(name, admin.topics())}")
    if not topic.readable:
        raise BadInput(
            f"topic {name[:250]}: you are not authorised to read it; allowed: a principal with {acl(name[:250])}"
        )
    return topic
