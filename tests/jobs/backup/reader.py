"""Reads mail from a backup by docs/design/backup-format.md alone, without Holdfast."""

import ctypes
import ctypes.util
import hashlib
import hmac
import io
import pathlib
import struct

ROW, CONTENT, CHUNK, ENTRY, SEGMENT, RUN = 1, 2, 3, 4, 8, 9
MAGIC, SALTED = b"\x89HFSEAL\x01", b"\x89HFSEAL\x02"
HEADER = struct.Struct(">8sB16sIQ32sI")
SET_TAG = 0x11  # EVP_CTRL_AEAD_SET_TAG
# n: varint, c: one byte, u: UUID, b: bytes
COLUMNS = {ROW: "bbbnb", CONTENT: "ucb", CHUNK: "cunnn", ENTRY: "ubnncnunnn", SEGMENT: "bc", RUN: "n"}


def varint(stream):
    value = shift = 0
    while (byte := stream.read(1)[0]) & 128:
        value |= (byte & 127) << shift
        shift += 7
    return value | byte << shift


def columns(encoded, kinds):
    stream = io.BytesIO(encoded)
    read = {
        "n": lambda: varint(stream),
        "c": lambda: stream.read(1)[0],
        "u": lambda: stream.read(16),
        "b": lambda: stream.read(varint(stream)),
    }
    return [read[kind]() for kind in kinds[: varint(stream)]]


def records(encoded, wanted):
    stream = io.BytesIO(encoded)
    while kind := stream.read(1):
        fields = stream.read(varint(stream))
        if kind[0] == wanted:
            yield columns(fields, COLUMNS[wanted])


def decompress(frame, size):
    plain = ctypes.create_string_buffer(size)
    library = ctypes.CDLL(ctypes.util.find_library("zstd"))
    assert library.ZSTD_decompress(plain, ctypes.c_size_t(size), frame, ctypes.c_size_t(len(frame))) == size
    return plain.raw


def decrypt(key, header, number, frame):
    library = ctypes.CDLL(ctypes.util.find_library("crypto"))
    library.EVP_CIPHER_CTX_new.restype = library.EVP_aes_256_gcm.restype = ctypes.c_void_p
    context, cipher = ctypes.c_void_p(library.EVP_CIPHER_CTX_new()), ctypes.c_void_p(library.EVP_aes_256_gcm())
    plain, length = ctypes.create_string_buffer(len(frame) - 16), ctypes.byref(ctypes.c_int())
    library.EVP_DecryptInit_ex(context, cipher, None, key, number.to_bytes(12, "big"))
    library.EVP_DecryptUpdate(context, None, length, header, len(header))
    library.EVP_DecryptUpdate(context, plain, length, frame, len(plain))
    library.EVP_CIPHER_CTX_ctrl(context, SET_TAG, 16, frame[-16:])
    is_authentic = library.EVP_DecryptFinal_ex(context, None, length) == 1
    library.EVP_CIPHER_CTX_free(context)
    assert is_authentic
    return plain.raw


class Backup:
    def __init__(self, folder, *key_files):
        self.folder = pathlib.Path(folder)
        lines = [line.split() for path in key_files for line in path.read_bytes().splitlines()]
        self.keys = {name: bytes.fromhex(key.decode()) for name, key in lines}

    def unseal(self, stream, identity=bytes(16)):
        header = stream.read(HEADER.size)
        magic, _, name, frame_size, size, digest, count = HEADER.unpack(header)
        assert magic in (MAGIC, SALTED)
        name, plain = name.rstrip(b"\0"), b""
        key = name and hmac.digest(self.keys[name], b"holdfast content key" + identity + header, "sha256")
        for number, length in enumerate(struct.unpack(f">{count}I", stream.read(4 * count))):
            frame = decrypt(key, header, number, stream.read(length)) if key else stream.read(length)
            wanted = min(frame_size, size - len(plain))
            plain += frame if len(frame) == wanted else decompress(frame, wanted)
        assert magic == SALTED or hashlib.sha256(plain).digest() == digest
        return plain

    def load(self, name):
        return self.unseal(io.BytesIO((self.folder / name).read_bytes()))

    def chunk(self, key, pack, offset, _length):
        with (self.folder / f"packs/{pack >> 32:08}-{pack & 0xFFFFFFFF:010}").open("rb") as file:
            file.seek(offset)
            return self.unseal(file, key)

    def entries(self):
        for name, _ in records(self.load(max(self.folder.glob("manifests/*"))), SEGMENT):
            yield from records(self.load(name.decode()), ENTRY)

    def content(self, place):
        [(identity, _, stored)] = records(self.chunk(*place), CONTENT)
        return self.plain(identity, stored)

    def plain(self, identity, stored):
        return self.unseal(io.BytesIO(stored), identity) if stored.startswith((MAGIC, SALTED)) else stored

    def mail_of(self, address):
        """{folder: {UID: bytes}}"""
        [entry] = [entry for entry in self.entries() if entry[1] == address.encode() and not entry[4]]
        chunks = list(records(self.chunk(*entry[6:]), CHUNK))
        places = {place[0]: place for kind, *place in chunks if kind == 1}
        rows = [row for kind, *place in chunks if kind == 0 for row in records(self.chunk(*place), ROW)]
        paths = {
            key[1:]: columns(value, "b")[0]
            for table, _, key, _, value in rows
            if table == b"account" and key[:1] == b"\1"
        }
        mail = {}
        for table, partition, key, _, value in rows:
            if table == b"mailbox_message":
                parts = dict.fromkeys(columns(value, "nuu")[1:])
                folder = mail.setdefault(paths[partition[:16]].decode(), {})
                folder[int.from_bytes(key[1:], "big")] = b"".join(self.content(places[part]) for part in parts)
        return mail

    def all_content(self):
        """Of every pack, whether a run uses it or not. The backup must not be encrypted."""
        for path in self.folder.glob("packs/*"):
            stream = io.BytesIO(path.read_bytes())
            while stream.tell() < len(stream.getvalue()):
                for identity, _, stored in records(self.unseal(stream), CONTENT):
                    yield self.plain(identity, stored)
