#pragma once

/* An index in OpenSearch. Each message location has a document with the trigrams of its folded
 * texts, and each account has a document that records its coverage. Many nodes may write
 * concurrently. */

#include "base/setting.h"
#include "search/index/index.h"

struct opensearch_options {
	const char *hosts;         /* "https://one:9200 https://two:9200" */
	const char *user;          /* NULL: no authentication */
	const char *password_file; /* the first line is the password */
	const char *ca_file;       /* NULL: the system's CAs */
	const char *name;          /* prefix of the index and alias names */
	uint64_t connect_ms;
	uint64_t search_ms;  /* timeout of one search request */
	uint64_t write_ms;   /* timeout of one write, including its refresh */
	uint64_t refresh_ms; /* the index's refresh interval */
	uint64_t shards, replicas;
	uint32_t rules;    /* search_texts_rules() */
	bool has_words;    /* index words, for index_rank() */
	bool has_attached; /* index attachments too; requires has_words */
};

/* The options from the settings, except for `rules`. */
extern struct opensearch_options opensearch_config;
extern const struct setting opensearch_settings[];

/* Returns ERR_INVALID for unusable options. Sends nothing, so OpenSearch may start later. */
MUST_CHECK struct error *opensearch_open(
	struct op *op, const struct opensearch_options *options, struct index **ret_index);
