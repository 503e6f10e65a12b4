"""A Kubernetes cluster whose one node is an emulated QEMU guest, so that the host needs no container engine.

The control plane and the test share a network namespace, whose only link leads to the guest. The files in guest/ have
the same addresses as this one."""

import contextlib
import json
import pathlib
import shutil
import subprocess

from support.debian import checked, inside, loopback_only
from support.kubernetes import TOOLS, Kubernetes
from support.patience import until

OUTSIDE, GUEST, BALANCER, PODS = "192.0.2.1", "192.0.2.2", "198.51.100.25", "10.244.0.0/24"


@contextlib.contextmanager
def running(command, log):
    with log.open("w") as output:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def network():
    """Moves this thread into the namespace."""
    with loopback_only() as made, inside(made):
        for command in (
            "tuntap add dev guest mode tap",
            f"address add {OUTSIDE}/24 dev guest",
            "link set dev guest up",
            f"route add {PODS} via {GUEST}",
            f"route add {BALANCER} via {GUEST}",
        ):
            checked(["ip", *command.split()])
        yield


def write_disk(disk, *files):
    folder = shutil.copytree(pathlib.Path(__file__).with_name("guest"), disk.with_suffix(".files"))
    for path in files:
        shutil.copy(path, folder)
    checked(["mkfs.ext4", "-q", "-d", folder, disk, "2G"])
    shutil.rmtree(folder)


def qemu(system, disk):
    kernel_options = "root=/dev/vda rw init=/init console=ttyS0 net.ifnames=0 panic=-1 quiet"
    # For speed. QEMU translates a program again at each new address, and every other clock is an emulated device.
    kernel_options += " norandmaps tsc=reliable mitigations=off init_on_alloc=0 cryptomgr.notests"
    return [
        *("qemu-system-x86_64", "-accel", "tcg", "-cpu", "Nehalem", "-m", "4G"),
        *("-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio", "-device", "virtio-rng-pci"),
        *("-kernel", system / "vmlinuz", "-initrd", system / "initrd.img", "-append", kernel_options),
        *("-drive", f"file={system}/root,format=raw,if=virtio,snapshot=on"),
        *("-drive", f"file={disk},format=raw,if=virtio,readonly=on"),
        *("-nic", "tap,ifname=guest,script=no,downscript=no,model=virtio-net-pci"),
    ]


def is_ready(item):
    """Of a node or a pod."""
    return ("Ready", "True") in ((one["type"], one["status"]) for one in item["status"].get("conditions", []))


def volume(number):
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["guest"]}]}
    spec = {
        "capacity": {"storage": "20Gi"},
        "accessModes": ["ReadWriteOnce"],
        "local": {"path": f"/volumes/{number}"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"}, "spec": spec}


@contextlib.contextmanager
def cluster(folder, system, images):
    """Yields the control plane when its node is ready and has the images. Call it within network()."""
    kubernetes, disk, log = Kubernetes(folder, OUTSIDE), folder / "disk", folder / "guest.log"
    with contextlib.ExitStack() as stack:
        stack.callback(kubernetes.stop)
        kubernetes.start()
        kubernetes.spawn("kube-scheduler", "--kubeconfig=config", "--leader-elect=false", "--secure-port=0")

        write_disk(disk, TOOLS / "kubelet", TOOLS / "kube-proxy", folder / "config", *images)
        stack.callback(disk.unlink)
        guest = stack.enter_context(running(qemu(system, disk), log))
        for number in range(4):
            kubernetes.run("kubectl", "create", "--filename=-", given=json.dumps(volume(number)))

        def console():
            return log.read_text(errors="replace")[-6000:]

        def has_joined():
            assert guest.poll() is None, console()
            return any(map(is_ready, kubernetes.items("nodes")))

        until(has_joined, 600, 5, console)
        yield kubernetes
