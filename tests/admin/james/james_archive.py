"""Reads the ZIP file of James's export of mailboxes."""

import struct
import zipfile

NUMBERS = {b"aq": "type", b"aj": "size", b"ak": "uid", b"ao": "date"}


def extra_fields(extra):
    while extra:
        name, length = struct.unpack_from("<2sH", extra)
        yield name, extra[4 : 4 + length]
        extra = extra[4 + length :]


def entries_of(path):
    """Without the ids, which differ between servers."""
    entries, folders = [], {}
    with zipfile.ZipFile(path) as archive:
        for info in archive.infolist():
            fields = dict(extra_fields(info.extra))
            entry = {name: struct.unpack("<q", fields[key])[0] for key, name in NUMBERS.items() if key in fields}
            if b"an" in fields:
                folders[fields[b"am"]] = info.filename
            if b"al" in fields:
                assert fields[b"al"].decode() == info.filename
                flags = set(fields[b"ap"].decode().split("%")) - {"", r"\RECENT"}
                entry |= {"folder": folders[fields[b"am"]], "flags": flags}
            else:
                entry["name"] = info.filename
            entries.append(entry | {"content": archive.read(info)})
    return entries
