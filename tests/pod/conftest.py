"""One installation for all the tests, because the guest takes minutes to start."""

import pytest

from pod import disks, node, outside
from pod.release import Release
from support.on_demand import ROOT, install, run, unpacked


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    # Nothing can be downloaded from within the test's network.
    install("packages", "pod")
    install("deploy-tools")
    unpacked("nsd")
    unpacked("postgresql")
    run(ROOT / "tests/engines/s3/server", "install")
    system, image = disks.guest_system(), disks.holdfast_image()

    folder = tmp_path_factory.mktemp("pod")
    with node.network(), outside.servers(folder) as servers, node.cluster(folder, system, image) as kubernetes:
        made = Release(kubernetes, servers)
        try:
            made.install()
            yield made
        finally:
            (folder / "pods.log").write_text(made.state())
