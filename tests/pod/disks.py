"""Builds the guest's root disk and Holdfast's image, which needs Debian's mirror. Both are kept in build-pod."""

import hashlib
import pathlib
import shutil
import tempfile

import yaml

from support.debian import Debian, checked, loopback_only
from support.image import build_image, container_config, save_image
from support.on_demand import ROOT

KEPT = ROOT / "build-pod"
CHART = ROOT / "deploy/helm/holdfast"
GUEST_PACKAGES = (
    "catatonit containerd containernetworking-plugins initramfs-tools iproute2 iptables linux-image-cloud-amd64"
    " nftables runc zstd"
)


def kept(kind, version, build):
    """The folder that build(a fresh Debian 13, folder) fills. It replaces other versions of its kind."""
    folder = KEPT / f"{kind}-{version[:12]}"
    if folder.exists():
        return folder

    KEPT.mkdir(exist_ok=True)
    for older in KEPT.glob(f"{kind}-*"):
        shutil.rmtree(older)
    with tempfile.TemporaryDirectory(prefix=f"{kind}-", dir=KEPT) as name, loopback_only() as network:
        fresh, result = Debian(pathlib.Path(name, "trixie"), network), pathlib.Path(name, "result")
        fresh.bootstrap("trixie")
        result.mkdir()
        build(fresh, result)
        return result.rename(folder)


def build_guest(system, result):
    system.apt(f"install {GUEST_PACKAGES}")
    system.run("apt-get clean && install -D /usr/bin/catatonit /pause/catatonit")
    # Kubernetes's own sandbox image is only in its registry. Podman uses this program for the same purpose.
    pause = {"Entrypoint": ["/catatonit", "-P"]}
    save_image(system.path("/pause"), pause, "localhost/pause:1", system.path("/pause.tar"))

    system.write("/init", "#!/bin/sh -e\nmount -r /dev/vdb /mnt\nexec /mnt/boot\n", 0o755)
    for name in ("vmlinuz", "initrd.img"):
        shutil.copy(system.root / name, result)
    checked(["mkfs.ext4", "-q", "-d", system.root, result / "root", "16G"])


def guest_system():
    """A folder with vmlinuz, initrd.img and the disk `root`, whose /init runs `boot` from a second disk."""
    return kept("guest", hashlib.sha256(pathlib.Path(__file__).read_bytes()).hexdigest(), build_guest)


def holdfast_image(kind, revision):
    """An archive of the image, which is tagged with the version of that revision's chart."""
    commit = checked(["git", "-C", ROOT, "rev-parse", revision]).strip()
    chart = yaml.safe_load(checked(["git", "-C", ROOT, "show", f"{commit}:deploy/helm/holdfast/Chart.yaml"]))

    def build(fresh, result):
        image, described = build_image(fresh, result.parent, commit)
        name = f"registry.example.org/holdfast:{chart['appVersion']}"
        save_image(image.root, container_config(described), name, result / f"{kind}.tar")

    return kept(kind, commit, build) / f"{kind}.tar"
