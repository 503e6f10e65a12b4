"""What an authenticator app does (RFC 6238)."""

import base64
import hmac
import time


def code(secret, steps_ahead=0, now=None):
    step = int(time.time() if now is None else now) // 30 + steps_ahead
    mac = hmac.digest(base64.b32decode(secret), step.to_bytes(8, "big"), "sha1")
    return f"{int.from_bytes(mac[mac[-1] & 15 :][:4], 'big') % 2**31 % 10**6:06}"
