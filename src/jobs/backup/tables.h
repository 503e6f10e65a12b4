#pragma once

/* Copies the tables that are not part of an account's image. */

#include "jobs/backup/indexer.h"

/* Mail moves from a repository to the queue, from there to an account, and back. So the queue and
 * the repositories are copied both before and after the accounts. Mail that moves meanwhile is then
 * duplicated instead of missed. */
MUST_CHECK struct error *tables_copy_before_accounts(struct op *op, struct indexer *indexer);
MUST_CHECK struct error *tables_copy_after_accounts(struct op *op, struct indexer *indexer);
