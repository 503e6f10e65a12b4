"""One server moves to other stores under load, while it, the target and the copier are killed in each phase."""

import contextlib
import hashlib
import signal
import threading
import time

from nemesis.clients import BROKEN, Lmtp, Refused, mail
from nemesis.jmap_client import JmapClient
from nemesis.nemesis import Track, World
from support import mbsync
from support.everything import ok
from support.growing import refusal, start_store, store, successor
from support.jmap import Jmap
from support.patience import until

ALICE, BOB = "alice@example.org", "bob@example.org"
PER_USER, PER_APPEND = 2000, 100


def fill(server, count):
    """Uses MULTIAPPEND, which makes one commit of many messages. Returns the users."""
    users = [ALICE, *(f"user{number}@example.org" for number in range(1, -(-count // PER_USER)))]
    for user, first in zip(users, range(0, count, PER_USER), strict=True):
        if user != ALICE:
            server.add_user(user)
        with server.imap(user) as client:
            for begin in range(first, min(first + PER_USER, count), PER_APPEND):
                numbers = range(begin, min(begin + PER_APPEND, count))
                mails = [mail(f"old-{number}", 800 if number % PER_USER else 600_000) for number in numbers]
                client.send(b"a APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(one), one) for one in mails) + b"\r\n")
                assert (reply := client.readline()).startswith(b"a OK"), reply
    return users


def listing(server, user):
    with server.imap(user) as client:
        status = ok(client.status("INBOX", "(MESSAGES UIDNEXT UIDVALIDITY HIGHESTMODSEQ)"))
        client.select("INBOX", readonly=True)
        shown = ok(client.fetch("1:*", "(UID MODSEQ EMAILID RFC822.SIZE)")), ok(client.fetch("1:20", "(BODY.PEEK[])"))
        return status, hashlib.sha256(repr(shown).encode()).hexdigest()


def kept_by_clients(server, users):
    """If any of this changes, a client downloads mail again."""
    mbsync.synchronise(server.folder, server)
    pop3 = server.pop3()
    uidls = pop3.uidl()[1]
    pop3.quit()
    return {
        "mbsync": {path: path.stat().st_mtime_ns for path in server.folder.glob("near/INBOX/*/*")},
        "pop3": uidls,
        "jmap": Jmap(server, ALICE).call("Email/get", ids=[])["state"],
        **{user: listing(server, user) for user in users},
    }


@contextlib.contextmanager
def deliveries(server):
    """Delivers without a break, and lists the times of the acknowledgements."""
    times, stopping = [], threading.Event()

    def deliver():
        while not stopping.wait(0.1):
            with contextlib.suppress(Refused, *BROKEN), contextlib.closing(Lmtp(server)) as client:
                client.deliver(BOB, mail(f"probe-{len(times)}", 100))
                times.append(time.monotonic())

    thread = threading.Thread(target=deliver, daemon=True)
    thread.start()
    try:
        until(lambda: times)
        yield times
        count = len(times)
        until(lambda: len(times) > count)
    finally:
        stopping.set()
        thread.join()


class Move(Track):
    calm, least = (1, 1), 1

    def faults(self):
        return [self.move, self.stopping.wait]

    @contextlib.contextmanager
    def halted_in(self, phase, verb):
        """Holds the command still at the beginning of a phase, and kills it in the end."""
        with start_store(self.world.servers[0], verb, self.world.new.config) as command:
            try:
                said = ""
                while phase not in said:
                    assert (line := command.stdout.readline()), said
                    said += line
                command.send_signal(signal.SIGSTOP)
                self.note(f"kill -9 everything at: {phase}")
                yield command
            finally:
                command.kill()

    def kill_all(self, command):
        server = self.world.servers[0]
        server.kill()
        with self.world.target_killed():
            command.send_signal(signal.SIGCONT)
            self.hold(1, 2)
            command.kill()
            command.wait()
            server.start()

    def move(self):
        world, [server] = self.world, self.world.servers
        begun = time.monotonic()
        for phase, verb in ("Copying", "copy"), ("Verifying", "copy"), ("Catching", "copy"), ("Stopping", "switch"):
            with self.halted_in(phase, verb) as command:
                world.figures[f"until {phase}"] = time.monotonic() - begun
                self.kill_all(command)
            begun = time.monotonic()

        with deliveries(server) as times:
            said = store(server, "switch", world.new.config).stderr
            assert "begins again" not in said and server.process.wait() == 0, said
            world.servers[0] = world.new.start()
        world.figures["pause"] = max(later - earlier for earlier, later in zip(times, times[1:], strict=False))

        self.note("kill -9 the new node")
        world.new.kill()
        assert "retired" in refusal(server)
        world.new.start()
        counts = [(client, client.acknowledged) for client in world.clients]
        until(lambda: all(client.fault or client.acknowledged > count for client, count in counts), 120)


class SlowEvent(threading.Event):
    """Stretches a client's pauses, so that a target on the same machine keeps up and the history stays checkable."""

    def __init__(self, factor):
        super().__init__()
        self.factor = factor

    def wait(self, timeout):
        return super().wait(timeout * self.factor)


class Growing(World):
    overtime_s = 4 * 3600

    def __init__(self, server, stores, target_killed, seed, slowness):
        super().__init__(None, None, [server], server.folder, seed, JmapClient([server], seed))
        self.new, self.target_killed = successor(server, stores, in_place=True), target_killed
        self.figures = {}  # in seconds
        self.slowness = slowness

    def make_clients(self):
        super().make_clients()
        for client in self.clients:
            client.stopping = SlowEvent(self.slowness)

    def make_tracks(self):
        return [Move(self, self.seed)]
