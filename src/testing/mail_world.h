#pragma once

/* The fixture for mailbox tests: a mail store on the test's engine, with one account. Test code
 * only. */

#include "testing/test.h"
#include "mail/store/internal.h"

struct mail_world {
	struct op op;
	struct engine *engine;
	struct ledger *ledger;
	struct blob_store *blobs;
	struct mail_store *store;
	struct account_id account; /* has the default folders */
};

/* Takes ownership of `engine` and `content`. If `content` is NULL, content is stored in the engine.
 * Content up to `inline_max` bytes is stored inline. */
void mail_world_open(struct mail_world *w, struct engine *engine, struct blob_store *content,
	uint64_t inline_max);
void mail_world_close(struct mail_world *w);

void mail_world_make_account(struct mail_world *w, struct slice address);

/* Simulates a restart, which loses everything that is only in memory. */
void mail_world_restart(struct mail_world *w);

/* Commits an empty change, which records in the head what has been applied so far. */
void mail_world_commit_nothing(struct mail_world *w);

/* Fails the test if the mailbox does not exist. */
struct mailbox_status mail_world_status(struct mail_world *w, const char *path);

/* Count a message's location rows, and delete its only one. */
size_t mail_world_locations(struct mail_world *w, struct message_id message);
void mail_world_lose_location(struct mail_world *w, struct message_id message);
