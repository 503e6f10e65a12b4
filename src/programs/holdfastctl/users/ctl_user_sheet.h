#pragma once

/* `user import` of a CSV file and `alias import`. The server reads the file. */

#include "programs/holdfastctl/ctl_run.h"

/* Returns the exit code. */
int ctl_import_sheet(struct ctl *ctl, struct slice text, const char *format);

/* Sends a Postfix table to the route of `alias sync`, and prints the changes. */
int ctl_sync_aliases(struct ctl *ctl, struct slice text);
