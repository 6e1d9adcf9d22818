"""Old names of clusters, of the context of faults, and of the steps of a run."""

_COMPOSE = "harness.cluster.compose_cluster:ComposeCluster"
_OF_CLUSTERS = ("apps_network", "collect_log", "heal_links", "links_of_worker")
_OF_NODES = (
    *("kill", "stop", "start", "pause", "resume", "state", "exit_code", "replace", "image"),
    *("take_log_directory", "give_log_directories_back", "fill_disk", "make_room"),
    *("put_database", "take_database_out", "_create"),
)

MODULES: dict[str, tuple[str, ...]] = {
    "harness.cluster.cluster": ("harness.cluster.compose_cluster",),
    "harness.cluster.nodes": ("harness.cluster.compose_cluster",),
    "harness.context.created": ("harness.context.owned_resources",),
}
NAMES: dict[str, dict[str, str]] = {
    "harness.cluster.cluster": {"Cluster": "ComposeCluster"},
    "harness.cluster.nodes": {"Nodes": "ComposeCluster"},
    "harness.cluster.compose_cluster": {
        f"ComposeCluster.{name}": f"compat.clusters:Cluster.{name}"
        for name in (*_OF_CLUSTERS, "creations", "guard", "version")
    },
    "harness.cluster.existing": {
        **{f"ExistingCluster.{name}": f"compat.clusters:Cluster.{name}" for name in (*_OF_CLUSTERS, "_container")},
        **{f"ExistingCluster.{name}": f"{_COMPOSE}.{name}" for name in _OF_NODES},
        "ExistingCluster.nodes": "compat.clusters:NoNodes.nodes",
    },
    "harness.context.created": {"Created": "OwnedResources"},
    "harness.context.instances": {
        "Narration": "TrackerThread",
        "Instances.hears": "on_proxy_event",
        "Instances.fixed": "harness.context.workers:Workers.fixed",
    },
    "harness.context.tracker_thread": {
        "TrackerThread.hears": "on_event",
        "TrackerThread.narrator": "compat.workers:Tracking.narrator",
    },
}
HOOKS: dict[str, str] = {
    "harness.context.workers": "compat.workers:extend_workers",
    "harness.context.instances": "compat.workers:extend_instances",
}
