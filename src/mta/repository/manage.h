#pragma once

/* Reads and removes the mail in repositories. Any thread; results are in the operation's arena. */

#include "base/setting.h"
#include "mta/repository/repository.h"

extern const struct setting repository_settings[];

/* Empty fields match everything. */
struct repository_filter {
	struct slice sender, recipient; /* as in format/address_filter.h */
	struct slice contains;          /* in the subject or the reason, in any case */
	uint64_t older_than_ms;
};

struct repository_page {
	struct uuid after; /* nil: from the newest */
	size_t limit;
	/* The following members are results. One call reads a limited number of rows, so even an
	 * empty page can have a next page. */
	struct repository_mail *mails; /* newest first, without their content */
	size_t count;
	struct uuid next; /* nil: this was the last page */
};

#define REPOSITORY_COUNT_MAX 1000

struct repository_summary {
	struct slice name;
	size_t count; /* up to REPOSITORY_COUNT_MAX */
};

/* Lists the repositories that have mail, and always quarantine and errors, sorted by name. */
MUST_CHECK struct error *repository_summaries(struct op *op, struct mail_store *store,
	struct repository_summary **ret_summaries, size_t *ret_count);

MUST_CHECK struct error *repository_list(struct op *op, struct mail_store *store, struct slice name,
	const struct repository_filter *filter, struct repository_page *page);

/* Reads a mail without its content. Returns ERR_NOT_FOUND if it does not exist. */
MUST_CHECK struct error *repository_get(struct op *op, struct mail_store *store, struct slice name,
	struct uuid id, struct repository_mail *ret_mail);

/* Sets `received_by_us` and `content`. ERR_CORRUPT: the content is damaged or missing. */
MUST_CHECK struct error *repository_read_content(
	struct op *op, struct mail_store *store, struct repository_mail *mail);

/* Stores the mail's list of recipients, which the caller has shortened. A concurrent delete takes
 * precedence. */
MUST_CHECK struct error *repository_save_recipients(
	struct op *op, struct mail_store *store, const struct repository_mail *mail);

/* The deletion can be repeated. */
MUST_CHECK struct error *repository_delete(
	struct op *op, struct mail_store *store, const struct repository_mail *mails, size_t count);

/* Deletes the days that are past repository.retention, and logs a failure. `goes_on` is
 * asked between steps. Several nodes may run it at once. */
MUST_CHECK struct error *repositories_expire(
	struct op *op, struct mail_store *store, bool (*goes_on)(void *context), void *context);

/* Appends a struct slice to `findings` if `errors` has mail or cannot be read. */
void repositories_find_faults(struct op *op, struct mail_store *store, struct buf *findings);
