#pragma once

/* This header is private to jobs/migrate/domain. */

#include <stdatomic.h>

#include "base/sync.h"
#include "jobs/migrate/domain/domain_import.h"
#include "base/hash_map.h"
#include "jobs/migrate/imap/pool.h"

/* ---- credentials.c ---- */

struct credentials;

/* Copies the secret, and borrows the plan and `is_cancelled`, which aborts requests for tokens. */
struct credentials *credentials_new(
	const struct domain_plan *plan, struct slice secret, const atomic_bool *is_cancelled);
void credentials_free(struct credentials *credentials);

/* Returns the import request for one user. The request borrows from both arguments. */
struct import_request credentials_request(
	const struct credentials *credentials, const struct chosen_user *user);

/* Gets a token, as import_token_getter describes. Any thread may call this. Fails with ERR_DENIED
 * if the service refuses the credentials. */
MUST_CHECK struct error *credentials_token(struct op *op, struct credentials *credentials,
	struct slice old_name, bool is_refused, struct slice *ret_token);

/* ---- progress.c ---- */

/* Appends the findings, and writes the progress with their new number. */
MUST_CHECK struct error *user_progress_put(struct op *op, struct engine *engine,
	struct account_id account, struct user_progress *progress,
	const struct import_finding *findings, size_t count);

/* ---- run.c, turn.c ---- */

/* A user whom the source throttles waits at most this long for the next turn. */
#define THROTTLED_MAX_US (3600 * US_PER_S)

/* The part of a user's progress that run.c needs to schedule turns and to add up totals. */
struct user_summary {
	uint8_t state;
	uint64_t total, retry_us;
	uint64_t counts[IMPORT_COUNTS];
};

struct domain_user {
	struct chosen_user who;
	/* The import's lock guards the members below. */
	struct user_summary summary;
	bool has_turn;
	char *fault; /* the import's error, if it could not be stored; on the heap */
};

/* A thread that imports one user, until that user's import ends or must wait. */
struct turn {
	struct domain_import *import;
	struct domain_user *user; /* NULL: there is no thread */
	pthread_t thread;
	bool has_ended; /* under the import's lock */
};

struct domain_import {
	struct arena arena; /* holds the strings, the plan and the users */
	struct domain_import_config config;
	struct domain_plan plan;
	struct actor actor;
	struct credentials *credentials;
	struct domain_user *users;
	size_t user_count;
	struct turn turns[DOMAIN_IMPORT_AT_ONCE_MAX];
	struct mutex large_messages;
	struct pool_member share;
	struct hash_map old_names; /* as in struct import_config */
	atomic_bool has_served;    /* as in struct import_config */
	atomic_bool is_stopping;

	struct mutex lock; /* guards the members below */
	struct condition changed;
	uint64_t asked;   /* the number of messages that the turns have processed */
	uint64_t paced;   /* how many of those the rate limit has allowed */
	bool awaits_turn; /* a user is due, but the pool (imap/pool.h) has refused another turn */
	/* The last users who have logged in, the latest first. When a login is refused, theirs are
	 * tried, to distinguish an outage from a refusal of one user. */
	const struct domain_user *admitted[3];
	unsigned refusals;   /* the number of refused logins */
	char *first_refusal; /* on the heap */
};

struct user_summary user_summary_of(const struct user_progress *progress);

/* Moves the user to the front of import->admitted. The caller holds the import's lock. */
void domain_import_note_login(struct domain_import *import, const struct domain_user *user);

/* The main function of a turn's thread. `argument` is the struct turn. */
void *user_turn_run(void *argument);
