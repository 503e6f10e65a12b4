#pragma once

/* Restores the NUL bytes that an IMAP server replaced with 0x80 in BODY[], from its BINARY[]
 * (RFC 3516). BINARY[] cannot be stored as it is, because Dovecot decodes the base64 and
 * quoted-printable parts in it. Pure. */

#include "base/slice.h"

/* Changes `body` in place. Returns false if some line stays unchanged because `binary` has it both
 * with and without NUL. */
bool nul_bytes_restore(char *body, size_t length, struct slice binary);
