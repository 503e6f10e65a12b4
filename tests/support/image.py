"""Builds the image of a commit without a container engine: the Containerfile's commands run in Debian roots."""

import hashlib
import json
import os
import shutil

from support.debian import ENVIRONMENT, checked
from support.packages import CACHED, ROOT, builder_from


def build_image(fresh, folder, commit="HEAD"):
    """Returns the last stage, and the instructions that describe its container."""
    context, stages, described, here = folder / "context", [], {}, "/"
    checked(["git", "clone", "--quiet", ROOT.as_uri(), context])
    checked(["git", "-C", context, "checkout", "--quiet", commit])
    shutil.rmtree(context / ".git")
    for line in (
        (context / "deploy/Containerfile").read_text().replace("\\\n", "").splitlines()
    ):
        word, _, rest = line.partition(" ")
        if word == "FROM":
            stages.append(
                fresh.copy(folder / "image")
                if stages
                else builder_from(fresh, folder / "build")
            )
            here = "/"
        elif word == "WORKDIR":
            here = rest
        elif word == "RUN":
            stages[-1].run(f"{CACHED}\ncd {here}\n{rest}", online="apt-get" in rest)
        elif word == "COPY":
            *other_stage, source, target = rest.split()
            target = stages[-1].path(os.path.join(here, target))
            target.parent.mkdir(parents=True, exist_ok=True)
            checked(
                ["sh", "-c", f"cp -a ./{source} {target}"],
                cwd=stages[0].root if other_stage else context,
            )
        else:
            assert word in ("", "#", "ARG", "ENV", "LABEL", "EXPOSE", "HEALTHCHECK", "USER", "VOLUME", "CMD")
            described[word] = rest
    shutil.rmtree(stages[0].root)
    return stages[-1], described


def container_config(described):
    """What a runtime reads of the instructions that build_image() returns."""
    return {
        "User": described["USER"],
        "Env": [f"PATH={ENVIRONMENT['PATH']}", described["ENV"]],
        "Cmd": json.loads(described["CMD"]),
        "Volumes": {described["VOLUME"]: {}},
    }


def save_image(root, config, name, archive):
    """Writes a folder as an image of one uncompressed layer, in the format of `docker save`."""
    parts = archive.with_suffix(".parts")
    parts.mkdir()
    # debootstrap leaves its downloads and device files, which Debian's own image does not have.
    excluded = ["--exclude=./var/cache/apt/*", "--exclude=./dev/*"]
    checked(["tar", "--numeric-owner", *excluded, "-C", root, "-cf", parts / "layer.tar", "."])
    with (parts / "layer.tar").open("rb") as layer:
        layers = {"type": "layers", "diff_ids": [f"sha256:{hashlib.file_digest(layer, 'sha256').hexdigest()}"]}

    image = {"architecture": "amd64", "os": "linux", "config": config, "rootfs": layers}
    manifest = {"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}
    (parts / "config.json").write_text(json.dumps(image))
    (parts / "manifest.json").write_text(json.dumps([manifest]))
    checked(["tar", "-C", parts, "-cf", archive, "manifest.json", "config.json", "layer.tar"])
    shutil.rmtree(parts)
