"""Seeded mail for benchmarks, with words whose frequencies follow Zipf's law."""

import itertools
import random

# By their frequency in English.
LETTERS = "etaoinshrdlcumwfgypbvkjxqz"
WEIGHTS = (127, 91, 82, 75, 70, 67, 63, 61, 60, 43, 40, 28, 28, 24, 24, 22, 20, 20, 19, 15, 10, 8, 2, 2, 1, 1)
VOCABULARY = 30000
LINE_WORDS = 10
MAIL_BYTES = 19000


class Text:
    def __init__(self, seed: int = 1) -> None:
        self.random = random.Random(seed)
        lengths = (min(2 + rank.bit_length() // 2, 9) + self.random.randrange(3) for rank in range(VOCABULARY))
        self.words = ["".join(self.random.choices(LETTERS, WEIGHTS, k=length)) for length in lengths]
        self.weights = list(itertools.accumulate(1 / rank for rank in range(1, VOCABULARY + 1)))
        self.corpus = "".join(self.phrase(LINE_WORDS) + "\r\n" for _ in range(70000))

    def phrase(self, count: int) -> str:
        return " ".join(self.random.choices(self.words, cum_weights=self.weights, k=count))

    def body(self, size: int) -> str:
        start = self.corpus.index("\n", self.random.randrange(len(self.corpus) - 2 * size)) + 1
        return self.corpus[start : self.corpus.index("\n", start + size) + 1]

    def mail(self, to: str, size: int = MAIL_BYTES) -> bytes:
        sender, number = self.phrase(1), self.random.getrandbits(64)
        return (
            f"Received: from a.example.net by mx.example.org with ESMTP id {number}; 1 Mar 2024 12:00:00 +0000\r\n"
            f"From: {sender.title()} <{sender}@example.net>\r\nTo: <{to}>\r\nSubject: {self.phrase(6)}\r\n"
            f"Date: Fri, 1 Mar 2024 12:{number % 60:02}:00 +0000\r\nMessage-ID: <{number}@example.net>\r\n"
            f"MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n{self.body(size)}"
        ).encode()
