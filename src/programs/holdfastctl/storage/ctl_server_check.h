#pragma once

/* Asks holdfastd whether it would accept a configuration. */

#include "base/op.h"

/* Opens holdfastd, which it looks for beside holdfastctl, in the neighbouring sbin folder, and in
 * PATH. Call it before giving up root, because the server's user may be unable to reach the
 * file. */
MUST_CHECK struct error *server_program_open(struct op *op, int *ret_program);

/* Runs `holdfastd --check` with no more than the effective user's rights. It prints its complaints
 * and warnings itself. */
MUST_CHECK struct error *server_program_check(struct op *op, int program, const char *config_path);
