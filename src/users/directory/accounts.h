#pragma once

/* Creates, configures and repairs the directory. account.h has the functions for everyday use. */

#include "users/directory/account.h"
#include "base/setting.h"
#include "mail/store/store.h"

struct account_config {
	bool deliver_detail;    /* mail to user+detail@ goes to user@ */
	const char *delimiters; /* the characters that start a detail */
	/* The default quota, which applies if neither the user nor the domain has one; 0:
	 * unlimited. */
	uint64_t quota_bytes;
	uint64_t quota_messages;
	const char *operator_address; /* NULL: not set */
	const char *quota_admin;      /* recipients of this local part may set quotas; NULL: off */
	bool former_address_logs_in;
	bool delegate_sends_as_owner;
};

extern struct account_config account_config;
extern const struct setting account_settings[];

/* Borrows the store, and installs its quota lookup. */
struct accounts *accounts_new(struct mail_store *store);
void accounts_free(struct accounts *accounts);
struct mail_store *accounts_store(struct accounts *accounts);

/* ---- Repairing the listing of names (enum directory_kind), page by page ---- */

#define DIRECTORY_PAGE 64

/* Checks one page of records after `after` (empty: from the start), and lists the names that are
 * missing. *ret_count is 0 at the end. Adds to the report. */
MUST_CHECK struct error *accounts_repair_missing_names(struct op *op, struct accounts *accounts,
	unsigned kind, struct slice after, struct slice *ret_last, size_t *ret_count,
	struct repair_report *inout_report);

/* Checks one page of listed names, and removes those that were listed over an hour ago and have no
 * live record. */
MUST_CHECK struct error *accounts_remove_stale_names(struct op *op, struct accounts *accounts,
	unsigned kind, struct slice after, struct slice *ret_last, size_t *ret_count,
	struct repair_report *inout_report);

/* Returns a copy in the arena, with ASCII letters in lower case. */
struct slice lower_ascii(struct op *op, struct slice text);
