#pragma once

/* Inside index/opensearch only. */

#include <jansson.h>

#include "base/buf.h"
#include "base/sync.h"
#include "search/index/opensearch/opensearch.h"
#include "wire/http/http.h"

/* Increment this when the documents change but the mapping does not. */
#define OPENSEARCH_FORMAT 1

extern const char opensearch_mapping[];
/* The last entry is the attachment text. */
extern const char *const opensearch_fields[TEXT_FIELD_COUNT + 1];

/* The suffix of a field's word field, as in "body_words". */
#define OPENSEARCH_WORDS "_words"

/* The live and staging views share everything but the account's document, which names their
 * generation. */
struct opensearch;
struct opensearch_view {
	struct index index;
	struct opensearch *shared;
	bool is_beside;
};

struct opensearch_share;
struct opensearch_bulks {
	struct mutex lock; /* guards this struct and each share's state */
	struct condition ended;
	struct opensearch_share *waiting; /* the writes that wait for the next bulk */
	bool is_under_way;
	uint64_t ended_ns; /* when the last bulk ended */
};

struct opensearch {
	struct opensearch_view live, beside;
	struct http_client *http;
	char **hosts;
	size_t host_count;
	char *read_alias, *write_alias;
	/* The index is named by its mapping. If an index of that name has another number of shards
	 * than is configured, the name includes the number too. */
	char *plain_name, *resharded_name;
	const char *_Atomic index_name; /* plain_name or resharded_name */
	uint64_t shards;
	char *prefix;     /* of all our index names */
	char *definition; /* the settings and mapping for a new index */
	uint64_t search_ms, write_ms;
	uint32_t rules;
	struct opensearch_bulks bulks;
	struct mutex preparing; /* serializes preparation; an index being created cannot respond */
	_Atomic size_t host;    /* the host to try first */
	_Atomic uint64_t
		silent_until_ns;   /* after a failure, requests fail at once until this time */
	_Atomic unsigned failures; /* consecutive failures */
	_Atomic bool may_have_old; /* the read alias may point to an outdated index */
	_Atomic bool is_prepared;  /* the index and aliases are believed to exist */
};

/* ---- call.c ---- */

struct opensearch_call {
	const char *method;
	const char *path; /* with its parameters, without a host */
	struct slice body;
	bool is_bulk;
	bool is_write;

	int status;
	struct slice answer;
};

/* Sends a request, with retries and failover. Any status below 500 except 429 counts as success.
 * Errors are ERR_UNAVAILABLE or ERR_TIMEOUT. */
MUST_CHECK struct error *opensearch_send(
	struct op *op, struct opensearch *shared, struct opensearch_call *call);

/* Returns ERR_UNAVAILABLE with the status and body of an unexpected response. */
struct error *opensearch_refused(
	struct op *op, const struct opensearch_call *call, const char *what);

/* Creates the index and its aliases, unless they are known to exist. */
MUST_CHECK struct error *opensearch_prepare(struct op *op, struct opensearch *shared);

/* Sends a write. If the index has disappeared, creates it again and retries once. */
MUST_CHECK struct error *opensearch_write(
	struct op *op, struct opensearch *shared, struct opensearch_call *call);

/* ---- probe.c ---- */

bool opensearch_probe(struct index *index, struct op *op, const _Atomic bool *is_stopping);

/* ---- bulk.c ---- */

/* Sends bulk lines, in which each action has its routing. The changes are searchable on return. */
MUST_CHECK struct error *opensearch_bulk(
	struct op *op, struct opensearch *shared, struct slice lines);

/* ---- answer.c: parses untrusted JSON responses ---- */

/* The document of an account. */
struct opensearch_progress {
	bool found;
	uint64_t seq_no, primary_term; /* for the next compare-and-set */
	struct index_state state;
};
MUST_CHECK struct error *opensearch_parse_progress(
	struct op *op, struct slice answer, struct opensearch_progress *ret_progress);

/* Parses entries in ascending UID order. Those with a sequence number above `last` are marked as
 * altered. Partial results give ERR_UNAVAILABLE. */
MUST_CHECK struct error *opensearch_parse_hits(struct op *op, struct slice answer, uint64_t last,
	struct index_entry **ret_entries, size_t *ret_count);

/* Parses the response to opensearch_held_query(). */
MUST_CHECK struct error *opensearch_parse_held(
	struct op *op, struct slice answer, struct index_held *ret_held);

/* Parses the response to opensearch_word_query() for `words` words. */
MUST_CHECK struct error *opensearch_parse_ranking(struct op *op, struct slice answer, size_t words,
	struct index_hit **ret_hits, size_t *ret_count);

/* Parses the total hit count of a search. */
MUST_CHECK struct error *opensearch_parse_total(
	struct op *op, struct slice answer, uint64_t *ret_total);

/* Returns ERR_INVALID if a document was rejected with 400, and ERR_UNAVAILABLE if an action failed
 * otherwise. */
MUST_CHECK struct error *opensearch_parse_bulk(struct op *op, struct slice answer);

/* Parses the response to _delete_by_query. ERR_UNAVAILABLE: some matching documents may be left. */
MUST_CHECK struct error *opensearch_parse_removal(struct op *op, struct slice answer);

/* The number of shards of one index, from flat _settings; 0: the index is not there. */
MUST_CHECK struct error *opensearch_parse_shards(
	struct op *op, struct slice answer, const char *index, uint64_t *ret_shards);

/* ---- query.c ---- */

/* Appends a JSON string. Invalid UTF-8 becomes U+FFFD. */
void opensearch_put_text(struct buf *out, struct slice text);
void opensearch_put_uuid(struct buf *out, struct uuid id);

/* Appends the filters for an account's locations, optionally in one generation (0: any) and
 * mailbox. The caller opens and closes the array. */
void opensearch_put_filters(struct buf *out, struct account_id account, uint64_t generation,
	const struct mailbox_id *mailbox);

/* Selects locations: all, a query's candidates, or those with pending or abandoned attachments. */
enum opensearch_places { PLACES_ALL, PLACES_FOUND, PLACES_OWED, PLACES_GIVEN_UP };

/* Appends the filter on the attachment state, if `places` needs one. */
void opensearch_put_attached(struct buf *out, enum opensearch_places places);

/* Builds a search for locations from UID `from` on, limited to the candidates of `query` if it is
 * not NULL. */
struct slice opensearch_query(struct arena *arena, struct account_id account, uint64_t generation,
	struct mailbox_id mailbox, enum opensearch_places places, const struct index_query *query,
	uint32_t from, size_t most);

/* Builds a search that counts the locations below a UID, sums their UIDs, and counts those written
 * after the account's document. */
struct slice opensearch_held_query(struct arena *arena, struct account_id account,
	const struct opensearch_progress *progress, struct mailbox_id mailbox, uint32_t below);

/* Builds a search that counts the locations, in any mailbox, written after the account's
 * document. */
struct slice opensearch_newer_query(
	struct arena *arena, struct account_id account, const struct opensearch_progress *progress);

/* Builds a scored search for the locations from UID `from` on that match the words or have unknown
 * content. */
struct slice opensearch_word_query(struct arena *arena, struct account_id account,
	uint64_t generation, const struct index_word_query *query, uint32_t from, size_t most);

/* A score encodes two values: the likeness, as a multiple of OPENSEARCH_SCORE_STEP, and the BM25
 * weight, as the remainder. */
#define OPENSEARCH_SCORE_OF_PERCENT 1000
#define OPENSEARCH_SCORE_STEP (10 * OPENSEARCH_SCORE_OF_PERCENT)

const char *opensearch_progress_path(
	struct arena *arena, const struct opensearch_view *view, struct account_id account);

/* ---- trigrams.c ---- */

/* Returns a text that has every trigram of `text`, and perhaps a few more, and is at most as
 * long. */
struct slice opensearch_condense(struct arena *arena, struct slice text);

/* ---- words.c ---- */

/* Do the documents of this generation have word fields? Either all of them do, or none. It applies
 * only to an index with has_words. */
bool opensearch_has_words(uint64_t generation);

MUST_CHECK struct error *opensearch_new_generation(struct op *op, struct opensearch *shared,
	struct account_id account, uint64_t *ret_generation);
MUST_CHECK struct error *opensearch_want_words(
	struct index *index, struct op *op, struct account_id account, bool *ret_lacks);
/* Undoes opensearch_want_words(). */
MUST_CHECK struct error *opensearch_forget_words(
	struct op *op, struct opensearch *shared, struct account_id account);

/* ---- write.c ---- */

MUST_CHECK struct error *opensearch_apply(struct index *index, struct op *op,
	struct account_id account, const struct index_batch *batch);
MUST_CHECK struct error *opensearch_drop(
	struct index *index, struct op *op, struct account_id account);
MUST_CHECK struct error *opensearch_swap(
	struct index *index, struct op *op, struct account_id account);
MUST_CHECK struct error *opensearch_settle(struct index *index, struct op *op);

/* ---- opensearch.c ---- */

MUST_CHECK struct error *opensearch_read_progress(struct op *op, const char *alias,
	const struct opensearch_view *view, struct account_id account,
	struct opensearch_progress *ret_progress);
