#pragma once

/* Parses and writes lines of Dovecot's passwd-file: user:hash:uid:gid:gecos:home:shell:extra
 * fields. Only the properties that a Holdfast account has are read: the user, the hash, the quota,
 * and whether the user may log in. /etc/shadow has the user and the hash in the same positions, and
 * docker-mailserver writes user|hash|extra fields. Pure, any thread. */

#include "users/directory/account.h"
#include "base/buf.h"

struct passwd_line {
	struct slice user;
	struct slice hash; /* not validated; may be empty */
	struct quota_limits quota;
	bool is_disabled;
	struct slice dropped; /* the names of extra fields that have no effect here */
};

/* Parses a line without its LF. *ret_has_user is false for an empty line or a comment. ERR_INVALID
 * says what is wrong. */
MUST_CHECK struct error *passwd_line_parse(
	struct op *op, struct slice text, bool *ret_has_user, struct passwd_line *ret_line);

/* Appends the line, with its LF. */
void passwd_line_write(struct buf *out, const struct passwd_line *line);
