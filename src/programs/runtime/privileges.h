#pragma once

/* Drops root's privileges, once everything that requires them is done. */

#include <sys/types.h>

#include "base/op.h"

/* As root, fails with ERR_INVALID unless `user` is set and exists. For another user it does
 * nothing. */
MUST_CHECK struct error *privileges_check(struct op *op, const char *user);

/* Takes on the user's effective ids until privileges_take_back. Call it before any other thread
 * starts. It does nothing unless the process runs as root. */
MUST_CHECK struct error *privileges_lend(struct op *op, const char *user);
MUST_CHECK struct error *privileges_lend_to_owner(struct op *op, const char *path);
void privileges_take_back(void);

/* Call this after privileges_lend(). New files still belong to the user, but this thread and those
 * that it starts can again open whatever root can. */
void privileges_keep_file_access(void);

/* Changes the owner of the directory and its contents to the user. */
MUST_CHECK struct error *privileges_give(struct op *op, const char *user, const char *directory);

/* Returns the owner of the path; 0 if it does not exist. */
uid_t privileges_owner(const char *path);
MUST_CHECK struct error *privileges_give_to(struct op *op, uid_t owner, const char *directory);

/* Becomes the user permanently. */
MUST_CHECK struct error *privileges_drop(struct op *op, const char *user);
