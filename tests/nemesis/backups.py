"""Backups under the nemesis's load, and the check of a server that was restored from one.

A run has each account as it was at one moment between the run's start and its end. So whatever a client reads from the
restored server goes into the history as a read that lasted that long, and the ordinary invariants apply to it."""

import dataclasses
import json
import types

from nemesis import aftermath, checker, history
from nemesis.nemesis import Track
from support import control

SETTINGS = {
    "backup.keep_last": 1000,
    "backup.pack_size": "256 KiB",
    "tasks.lease": "5 s",
    "tasks.poll_interval": "200 ms",
}
ABOUT_READS = ("I1", "I2", "I3", "I4", "I5", "I6", "I9")
RESTORED_IDS = 10**9


@dataclasses.dataclass
class Run:
    number: int
    begin: float
    end: float


class BackupTrack(Track):
    """One run after another, each through whichever node answers. On a slow machine the faults may let no run finish,
    so they end when there have been enough, and the runs continue under the clients' load."""

    calm = (0.5, 1.5)
    least = 2

    def __init__(self, world, seed):
        super().__init__(world, seed)
        self.complete = []
        self.others = []

    def faults(self):
        return [self.back_up]

    def ask(self, method, path, body=None):
        """None when the track is stopped."""
        while not self.stopping.wait(0.3):
            if all(track.injected >= track.least for track in self.others):
                for track in self.others:
                    track.stopping.set()
            try:
                status, text = control.request(self.random.choice(self.world.servers).data, method, path, body, 10)
            except OSError:
                continue
            assert status < 300 or status >= 500, text
            if status < 300:
                return json.loads(text)
        return None

    def back_up(self):
        begin = self.world.recorder.now()
        task = self.ask("POST", "/v1/backup", {})
        while task and task.get("state", "queued") in ("queued", "running"):
            task = self.ask("GET", f"/v1/tasks/{task['id']}")
        if task:
            assert task["state"] == "done", task
            self.complete.append(Run(task["counts"]["run"], begin, self.world.recorder.now()))
            self.note(f"run {task['counts']['run']} of the backup is complete")


def backing_up_in(world):
    """Adds the track to those of a world that has yet to run."""
    track = BackupTrack(world, world.seed)
    track.others = world.make_tracks()
    world.make_tracks = lambda: [*track.others, track]
    return track


def check_restored(world, run, server):
    """The violations. The server must have kept its UIDVALIDITY values."""
    path = server.folder / "restored.jsonl"
    reading = types.SimpleNamespace(servers=[server], recorder=history.Recorder(path))
    for account in world.accounts:
        aftermath.read_everything(reading, 1, account)
    reading.recorder.close()
    reads = [
        dataclasses.replace(read, id=read.id + RESTORED_IDS, client="restored", begin=run.begin, end=run.end)
        for read in history.load(path)
    ]
    assert all(read.is_ok for read in reads) and any(read.do == "fetch" for read in reads)
    before = [dataclasses.replace(o, arguments=o.arguments | {"final": False}) for o in history.load(world.path)]

    # The restore has skipped every UID that the source went on to assign, in a commit of its own.
    highest = max(operation.result.get("uidnext", 0) for operation in before)
    reads = [read for read in reads if read.do != "status"]
    for read in reads:
        if "uidnext" in read.result:
            assert read.result.pop("uidnext") > highest
            del read.result["modseq"]
    facts = checker.Facts(before + reads)
    return [checker.Violation(name, *found) for name in ABOUT_READS for found in checker.INVARIANTS[name](facts)]
