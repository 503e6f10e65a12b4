#pragma once

/* An account has "gone back" if a quorum of Cassandra's replicas lacks a commit that this node has
 * seen. That can happen after a host was replaced from a replica that had missed writes. A commit
 * on the older head would reuse UIDs, so the node returns temporary failures for the account until
 * Cassandra's repair has restored the commit. If another node has committed on the older head, the
 * failures end only when account_accept_loss() has run, on any node. Thread-safe. */

#include "storage/commit/commit.h"

bool commit_has_gone_back(struct commit *commit, struct account_id id);

/* Rereads some of the accounts that have gone back, so that they recover even if no client uses
 * them. Returns a text for a health finding, which counts those that remain and names a few, or
 * NULL if none remains. */
const char *commit_recheck_gone_back(struct op *op, struct commit *commit);

/* Names an account whose head cannot be loaded. Returns the address in its static row, or its id if
 * that row gives none. */
struct slice commit_name_account(struct op *op, struct commit *commit, struct account_id id);
