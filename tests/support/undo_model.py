"""Random histories of two clients, and a model of their undo that applies inverse operations backwards."""

import copy
import dataclasses
import random

from support.everything import ok
from support.sending import message
from support.undoing import Account, act

FLAGS = ["\\Seen", "\\Flagged", "$Work", "$Later"]
GUEST = "bob@example.org"


@dataclasses.dataclass
class Change:
    actor: str
    key: tuple  # ("name", folder), ("rights", folder), ("place", mail) or ("flag", mail, flag)
    before: object


def undone(values, changes, actor):
    """A change is taken back unless another actor has changed the same thing since."""
    values, blocked, chosen = copy.copy(values), set(), []
    for change in reversed(changes):
        if actor not in (None, change.actor):
            blocked.add(change.key)
        elif change.key not in blocked:
            chosen.append(change)
    for change in sorted(chosen, key=lambda change: change.key[0] != "name"):
        if change.key[0] != "place" or values["name", change.before]:
            values[change.key] = change.before
    return values


class History:
    def __init__(self, server, seed, other_node=None):
        self.account, self.random = Account(server, other_node), random.Random(seed)
        self.values = {("name", number): name for number, name in enumerate(self.account.state())}
        self.fixed = len(self.values)
        self.subjects, self.changes, self.names = [], [], (f"F{number}" for number in range(10**6))
        self.clients = {"phone": self.account.phone, "password": self.account.desk}
        self.third = server.imap(self.account.address, self.account.post("app-passwords", name="third")["password"])
        self.actor = "password"

    def set(self, value, *key):
        if self.values.get(key) != value:
            self.changes.append(Change(self.actor, key, self.values.get(key)))
        self.values[key] = value

    def folders(self, first=0):
        return [key[1] for key, name in self.values.items() if key[0] == "name" and name and key[1] >= first]

    def name(self, folder):
        return self.values["name", folder]

    def mails_in(self, folder):
        return [key[1] for key, place in self.values.items() if key[0] == "place" and place == folder]

    def other_folder(self, mail):
        """One without a copy of it, so that a subject names one message in each folder."""
        subject = self.subjects[mail]
        free = [folder for folder in self.folders() if subject not in (self.subjects[m] for m in self.mails_in(folder))]
        return self.random.choice(free) if free else None

    def act(self, mail, *command, client=None):
        act(client or self.clients[self.actor], self.name(self.values["place", mail]), self.subjects[mail], *command)

    def new_mail(self, subject, folder):
        self.subjects.append(subject)
        self.values["place", len(self.subjects) - 1] = folder
        return len(self.subjects) - 1

    # ---- Steps ----

    def create(self, _mail, _folder):
        name = next(self.names)
        ok(self.clients[self.actor].create(name))
        self.values["name", sum(key[0] == "name" for key in self.values)] = name

    def append(self, _mail, _folder):
        folder, subject = self.random.choice(self.folders()), f"m{len(self.subjects):03}"
        ok(self.clients[self.actor].append(self.name(folder), None, None, message(subject)))
        self.new_mail(subject, folder)

    def flag(self, mail, _folder):
        flag = self.random.choice(FLAGS)
        is_set = self.values.get(("flag", mail, flag))
        self.act(mail, "STORE", "-FLAGS" if is_set else "+FLAGS", f"({flag})")
        self.set(None if is_set else True, "flag", mail, flag)

    def move(self, mail, _folder):
        if (target := self.other_folder(mail)) is not None:
            self.act(mail, "MOVE", self.name(target))
            self.set(target, "place", mail)

    def copy(self, mail, _folder):
        """By a client that deletes nothing, so that it never becomes part of a move."""
        if (target := self.other_folder(mail)) is not None:
            self.act(mail, "COPY", self.name(target), client=self.third)
            made = self.new_mail(self.subjects[mail], target)
            self.values |= {("flag", made, flag): self.values.get(("flag", mail, flag)) for flag in FLAGS}

    def delete(self, mail, _folder):
        self.act(mail, "DELETE")
        self.set(None, "place", mail)

    def rename(self, _mail, folder):
        name = next(self.names)
        ok(self.clients[self.actor].rename(self.name(folder), name))
        self.set(name, "name", folder)

    def share(self, _mail, folder):
        rights = self.random.choice([None, "lr", "ls", "lrsw"])
        client, name = self.clients[self.actor], self.name(folder)
        ok(client.setacl(name, GUEST, rights) if rights else client.deleteacl(name, GUEST))
        self.set(rights, "rights", folder)

    def remove(self, _mail, folder):
        ok(self.clients[self.actor].delete(self.name(folder)))
        for mail in self.mails_in(folder):
            self.set(None, "place", mail)
        self.set(None, "rights", folder)
        self.set(None, "name", folder)

    def step(self):
        mails, own = [mail for folder in self.folders() for mail in self.mails_in(folder)], self.folders(self.fixed)
        steps = [self.create, self.append, self.append]
        steps += [self.flag] * 6 + [self.move] * 5 + [self.delete] * 2 + [self.copy] * 2 if mails else []
        steps += [self.rename, self.rename, self.share, self.share, self.remove] if own else []
        self.actor = self.random.choice(["phone", "phone", "password"])
        self.random.choice(steps)(self.random.choice(mails or [None]), self.random.choice(own or [None]))

    # ---- The comparison ----

    def compare(self, values):
        mine, self.values = self.values, values
        wanted = {
            self.name(folder): sorted(
                (self.subjects[mail], " ".join(sorted(flag for flag in FLAGS if values.get(("flag", mail, flag)))))
                for mail in self.mails_in(folder)
            )
            for folder in self.folders()
        }
        assert self.account.state() == wanted, self.account.server.ctl(
            "journal", self.account.address, "--limit", "999"
        ).stdout
        for folder in self.folders(self.fixed):
            assert self.account.rights(self.name(folder), GUEST) == (values.get(("rights", folder)) or "")
        self.values = mine


def check_random_history(server, seed, other_node=None, steps=40):
    history = History(server, seed, other_node)
    for step in [history.create] * 3 + [history.append] * 8:
        step(None, None)
    for _ in range(10):
        history.step()
    history.account.mark()
    history.changes.clear()
    for _ in range(steps):
        history.step()
    history.compare(history.values)
    for actor in ("phone", None):
        selection = {"by": actor} if actor else {}
        foreseen = history.account.preview(**selection)["counts"]
        done = history.account.undo_with_grants(**selection)
        history.compare(undone(history.values, history.changes, actor))
        assert all(done.get(name, 0) == foreseen[name] for name in ("restored", "moved", "flags", "folders", "lost"))
        assert history.account.undo_with_grants(**selection).keys() <= {"kept"}
