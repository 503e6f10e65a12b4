#pragma once

/* Reads a whole run: to verify it, or to restore it into an empty store. */

#include "jobs/backup/runs.h"
#include "mail/store/store.h"

#define RESTORE_JOBS_MAX 64

struct restore_counts {
	_Atomic uint64_t accounts, messages, bytes, damaged;
	_Atomic uint64_t damaged_copies; /* one of two copies is damaged, which loses no data */
	_Atomic uint64_t undecryptable;  /* blobs that content.key_file cannot decrypt */
};

/* The callbacks in this struct are called from several threads. */
struct run_read_options {
	struct backup_store *store;
	const struct run_manifest *manifest;
	unsigned jobs;
	void (*report_damage)(const char *text);
	void (*progress)(void *context, const struct restore_counts *counts);
	void *context;
	struct blob_store *content_keys; /* the store whose keys blob_decrypt_value() uses */
};

/* Where a restore writes. */
struct restore_target {
	struct mail_store *mails;
	struct blob_store *stored; /* takes content as stored, already compressed and encrypted */
	/* Removes the store's existing rows. The restore has checked that they hold no mail. */
	struct error *(*empty)(struct op *op, void *context);
	/* Called for each account once it exists in the store, even if an earlier, interrupted
	 * restore created it. `has_keys` is true if the account's content can be decrypted. */
	struct error *(*finish_account)(
		struct op *op, void *context, struct account_id account, bool has_keys);
};

/* If `err` is a temporary outage that has not yet lasted for minutes, waits and returns true, so
 * that the caller retries. *inout_since_ns must start as 0. */
bool restore_wait_to_retry(
	const struct run_read_options *reading, const struct error *err, uint64_t *inout_since_ns);

#define RESTORE_WITH_RETRIES(reading, call)                                    \
	do {                                                                   \
		struct error *last_err;                                        \
		uint64_t since_ns = 0;                                         \
		do                                                             \
			last_err = (call);                                     \
		while (restore_wait_to_retry((reading), last_err, &since_ns)); \
		TRY(last_err);                                                 \
	} while (0)

/* Reads the whole run and writes nothing. Damage is reported and counted, and is no error. */
MUST_CHECK struct error *backup_verify_run(
	struct op *op, const struct run_read_options *reading, struct restore_counts *counts);

/* The store must hold no mail, or have an interrupted restore of the same run. It stays marked as
 * incomplete until backup_restore_end. */
MUST_CHECK struct error *backup_restore_run(struct op *op, const struct run_read_options *reading,
	const struct restore_target *target, struct restore_counts *counts);
MUST_CHECK struct error *backup_restore_end(struct op *op, struct engine *engine);

/* A server calls this at startup. ERR_INVALID: a restore into this store is incomplete. */
MUST_CHECK struct error *backup_refuse_incomplete_restore(struct op *op, struct engine *engine);
