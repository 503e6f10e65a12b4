#pragma once

/* Reads passwords and keys from files, which keeps them out of the configuration. */

#include "base/op.h"

/* Reads the first line, without its line ending, into the operation's arena. ERR_INVALID: the file
 * cannot be read, or the line is empty or longer than 1,023 bytes. */
MUST_CHECK struct error *secret_file_read(struct op *op, const char *path, const char **ret_secret);

/* The whole file without surrounding white space, in the operation's arena. ERR_INVALID: the file
 * cannot be read, or the token is shorter than 16 characters. */
MUST_CHECK struct error *secret_file_read_token(
	struct op *op, const char *path, struct slice *ret_token);
