"""Stores messages and reads them back, for the tests of content."""

import email
import email.policy


def try_import(user, content, mailbox=None, **properties):
    description = {"blobId": user.upload(content)["blobId"], "mailboxIds": {mailbox or user.mailbox("INBOX"): True}}
    return user.call("Email/import", emails={"m": {**description, **properties}})


def store(user, content, **properties):
    """The id of the new Email."""
    result = try_import(user, content, **properties)
    assert result.get("created"), result
    return result["created"]["m"]["id"]


def get(user, email_id, *properties, **arguments):
    [found] = user.call("Email/get", ids=[email_id], properties=list(properties) or None, **arguments)["list"]
    return found


def multipart(subtype, *parts):
    """An entity of other entities, each given with its header."""
    boundary = b"b%d" % sum(map(len, parts))
    body = b"".join(b"--%s\r\n%s\r\n" % (boundary, part) for part in parts)
    return b"Content-Type: multipart/%s; boundary=%s\r\n\r\n%s--%s--\r\n" % (subtype, boundary, body, boundary)


def read_with_python(content):
    message = email.message_from_bytes(content, policy=email.policy.default)
    assert [defect for part in message.walk() for defect in part.defects] == []
    return message
