#pragma once

/* Chooses and opens the search index. */

#include "programs/runtime/data_directory.h"
#include "base/setting.h"
#include "search/indexer/search.h"

extern const struct setting search_index_settings[];

/* Validates the index's settings. On ERR_INVALID, *ret_setting names the faulty one. */
MUST_CHECK struct error *search_index_check(struct op *op, const char **ret_setting);

/* *ret_search is NULL if no index is configured. `is_embedded`: no other node writes the rows. */
MUST_CHECK struct error *search_index_open(struct op *op, const struct data_directory *data,
	struct mail_store *store, bool is_embedded, struct search **ret_search);

/* Deletes the index files in the data directory unless they were written with the content key that
 * now encrypts. The indexer rebuilds them. */
MUST_CHECK struct error *search_index_follow_key(struct op *op, const char *data);

/* Is mail encrypted at rest, but indexed in clear? */
bool search_index_shows_mail(void);
