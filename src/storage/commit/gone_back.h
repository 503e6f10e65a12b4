#pragma once

/* Accounts that have gone back: a quorum of Cassandra's replicas lacks a commit that this node has
 * seen, as after a host was replaced from one that had missed writes. A commit on the older head
 * would reuse UIDs, so the node fails temporarily until Cassandra's repair has brought the commit
 * back. If another node has committed on the older head, only account_accept_loss ends that, on any
 * node. Any thread. */

#include "storage/commit/commit.h"

bool commit_has_gone_back(struct commit *commit, struct account_id id);

/* Reads some of these accounts again, so that they recover without being used. Counts and names
 * the rest for a health finding, or returns NULL. */
const char *commit_recheck_gone_back(struct op *op, struct commit *commit);

/* The address in the account's static row, for when its head cannot be loaded; else its id. */
struct slice commit_name_account(struct op *op, struct commit *commit, struct account_id id);
