"""Starts the Kubernetes node and the servers outside it."""

import contextlib

from pod import disks, node, outside
from pod.release import Release
from support.on_demand import ROOT, install, run, unpacked

HEAD = {"image": "HEAD"}


@contextlib.contextmanager
def empty_cluster(folder, start_database, revisions):
    """Yields a Release that is still to be installed. The node has an image of each of the named revisions."""
    # Nothing can be downloaded from within the test's network.
    install("packages", "pod")
    install("deploy-tools")
    for name in ("nsd", "postgresql", "rabbitmq"):
        unpacked(name)
    for script in ("s3/server", "cassandra/cluster", "opensearch/server", "rabbitmq/server"):
        run(ROOT / "tests/engines" / script, "install")
    system, images = disks.guest_system(), [disks.holdfast_image(*named) for named in revisions.items()]

    with (
        node.network(),
        outside.servers(folder, start_database) as servers,
        node.cluster(folder, system, images) as kubernetes,
    ):
        made = Release(kubernetes, servers)
        try:
            yield made
        finally:
            (folder / "pods.log").write_text(made.state())
