#pragma once

/* Imports the users of a domain from one IMAP service, several at a time. Each user's progress is
 * stored with the account, so the work resumes after a restart, and the report outlasts the task.
 */

#include "jobs/migrate/imap/import.h"
#include "storage/schema/import.h"

#define DOMAIN_IMPORT_AT_ONCE_DEFAULT 8
#define DOMAIN_IMPORT_AT_ONCE_MAX 32
#define DOMAIN_IMPORT_SECRET_MAX KIB(16)

/* ---- plan.c ---- */

/* How the import logs in to each account. Each value's comment names its secret. The values are
 * stored. */
enum domain_login {
	LOGIN_MASTER,    /* the password of `source.user` */
	LOGIN_MICROSOFT, /* the client secret of the application `source.user` */
	LOGIN_GOOGLE,    /* a service account's key, in JSON */
};

/* A task's input. It has no secret. */
struct domain_plan {
	struct uuid run;              /* identifies the secret and the users' progress */
	struct uuid node;             /* the node that has the secret */
	struct import_request source; /* without a password or an account */
	enum domain_login login;
	struct slice token_url;
	bool only_compares;
	uint32_t at_once, user_count;
};

struct slice domain_plan_encode(struct arena *arena, const struct domain_plan *plan);
bool domain_plan_decode(struct arena *arena, struct slice bytes, struct domain_plan *ret_plan);

/* ---- credentials.c ---- */

/* Validates the plan and its secret, and completes the plan from a service account's key. Fails
 * with ERR_INVALID. */
MUST_CHECK struct error *domain_plan_check(
	struct op *op, struct domain_plan *plan, struct slice secret);

/* ---- secrets.c ---- */

/* A secret is a file in the node's data directory, and never enters the store, whose backups and
 * logs would keep it. Writing it is durable. */
MUST_CHECK struct error *import_secret_write(
	struct op *op, const char *directory, struct uuid run, struct slice secret);
MUST_CHECK struct error *import_secret_read(
	struct op *op, const char *directory, struct uuid run, struct slice *ret_secret);
MUST_CHECK struct error *import_secret_remove(
	struct op *op, const char *directory, struct uuid run);
MUST_CHECK struct error *import_secret_list(
	struct op *op, const char *directory, struct uuid **ret_runs, size_t *ret_count);

/* ---- progress.c ---- */

/* The numbers of these states are stored, so they must not change. */
enum user_import_state { USER_UNCOUNTED, USER_COUNTED, USER_DONE, USER_FAILED, USER_SKIPPED };

struct user_progress {
	struct import_progress row; /* its `counts` are decoded below */
	uint64_t counts[IMPORT_COUNTS];
};

static inline bool user_import_has_ended(uint8_t state)
{
	return state >= USER_DONE;
}

struct chosen_user {
	struct slice address, old_name;
	struct account_id account;
};

/* Makes these users part of the run, which replaces their earlier reports. */
MUST_CHECK struct error *user_progress_begin(struct op *op, struct engine *engine, struct uuid run,
	struct slice host, const struct chosen_user *users, size_t count);

/* Marks the user as skipped, which means that the operator wants no import for the user. This
 * replaces the user's report, unless that lists messages that failed. */
MUST_CHECK struct error *user_progress_skip(
	struct op *op, struct engine *engine, struct account_id account);

/* Clears the user's report and old name. */
MUST_CHECK struct error *user_progress_forget(
	struct op *op, struct engine *engine, struct account_id account);

MUST_CHECK struct error *user_progress_get(struct op *op, struct engine *engine,
	struct account_id account, bool *ret_found, struct user_progress *ret_progress);

/* Reads `count` findings, from the number `first`. They must be below row.finding_count. */
MUST_CHECK struct error *user_progress_findings(struct op *op, struct engine *engine,
	struct account_id account, uint32_t first, size_t count,
	struct import_finding **ret_findings);

/* ---- run.c ---- */

struct domain_import;

struct domain_import_config {
	struct mail_store *store;
	struct accounts *accounts;
	struct slice domain;
	/* Paces the import, as in struct import_config. A call with 0 messages only asks whether to
	 * continue. Only the thread that calls domain_import_step() calls this. */
	bool (*pace)(void *context, size_t messages);
	void *context;
};

struct domain_totals {
	uint64_t users_done, users_failed;
	uint64_t users_waiting; /* users who wait to retry the source after an error */
	uint64_t total;         /* messages at the source, as far as they are counted */
	uint64_t counts[IMPORT_COUNTS];
	bool is_idle;           /* no user has a turn */
	uint64_t last_retry_us; /* the latest time until which a user waits */
};

/* Reads the users' progress, and copies its arguments. One thread at a time may use the result. */
MUST_CHECK struct error *domain_import_open(struct op *op,
	const struct domain_import_config *config, const struct domain_plan *plan,
	struct slice secret, struct domain_import **ret_import);

/* Interrupts the users' imports, and waits for their threads. Accepts NULL. */
void domain_import_close(struct domain_import *import);

/* Schedules the users' imports for about half a second. Their threads keep running between the
 * calls. */
MUST_CHECK struct error *domain_import_step(
	struct op *op, struct domain_import *import, bool *ret_more);

struct domain_totals domain_import_totals(struct domain_import *import);

/* Reports one line for each user whose import is incomplete. Call it after the last step. */
void domain_import_tell(struct op *op, const struct domain_import *import,
	void (*tell)(void *context, struct slice line), void *context);
