"""Runs the commands that health advises, as they are printed."""

import re
import subprocess

from support.findings import findings
from support.patience import until
from support.server import Server

# A command ends at punctuation, or at a word that continues the sentence.
COMMAND = re.compile(r"holdfastctl((?: (?!(?:and|on|or|with|then|brings|can|copies|lets|names)\b)[\w@-]+(?:\.\w+)*)+)")


def finding_with(server: Server, words: str) -> str:
    def matching():
        return [text for text in findings(server) if words in text]

    return until(matching, 20, shows=lambda: findings(server))[0]


def follow(server: Server, words: str, command: str, check: bool = True, **values) -> subprocess.CompletedProcess:
    """Runs the advice that begins with `command`, of the finding that has `words`. `values` fill its placeholders."""
    finding = finding_with(server, words)
    advised = [found.split() for found in COMMAND.findall(finding) if found.startswith(f" {command}")]
    assert advised, finding
    return server.ctl("--config", server.config, *(str(values.get(word, word)) for word in advised[0]), check=check)


def until_ended(server: Server, words: str) -> None:
    until(lambda: words not in str(findings(server)), 20, shows=lambda: findings(server))
