#pragma once

/* Reads the token of admin.token_file. */

#include "admin/admin.h"

/* Replaces the token, or revokes it if the file is empty or missing. After an error the old token
 * stays valid. */
MUST_CHECK struct error *admin_read_token(struct op *op, struct admin *admin);
