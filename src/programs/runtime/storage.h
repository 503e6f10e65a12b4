#pragma once

/* Everything below the front ends: the row store, the ledger, content, mailboxes and accounts, with
 * the threads that do their background work. */

#include "users/directory/accounts.h"
#include "programs/runtime/content.h"
#include "programs/runtime/data_directory.h"
#include "storage/checkpoint/checkpoint.h"
#include "base/periodic.h"
#include "storage/blob/blob.h"
#include "storage/consistency/ledger.h"
#include "events/consumer/consumer.h"
#include "storage/engine/cassandra/cassandra.h"
#include "storage/engine/rocksdb/rocksdb.h"
#include "mail/store/store.h"
#include "search/indexer/search.h"

#define STORAGE_HELPERS 4

struct config;

struct storage_helper {
	struct mail_helper *helper;
	uint64_t pause_ns;
	struct periodic job;
};

struct storage {
	struct engine *engine;
	const char *folder;     /* the data directory */
	const char *datacenter; /* NULL: the engine has no data centres */
	struct uuid node;
	struct rocksdb_owner owner; /* is told when the node must stop */
	struct ledger *ledger;
	struct blob_store *blobs;
	struct content_source content;
	bool is_checked; /* the check of store_check.h has passed */
	struct storage_monitor *monitor;
	struct mail_store *mails;
	struct maildrops *maildrops; /* NULL unless the preset is pop3-multi-dc */
	struct maildrop_worker *maildrop_worker;
	struct accounts *accounts;
	struct search *search; /* NULL: there is no index */
	struct consumers *consumers;
	unsigned webhook_events; /* the enum webhook_event bits that some webhook wants */
	struct checkpoints *checkpoints;
	bool is_working;
	struct periodic worker, reclaimer;
	uint64_t reclaimed_ns;      /* when the reclaimer's last round ended; 0 at first */
	uint64_t reclaim_credit_ns; /* the reclaimer's next round comes this much earlier */
	bool needs_compaction;
	struct cql_cluster *cluster; /* NULL unless the engine is Cassandra */
	struct cassandra_options cassandra;
	struct postgresql_storage *postgresql; /* NULL with another engine */
	struct periodic prober, site_watcher;
	struct storage_helper helpers[STORAGE_HELPERS];
};

extern uint64_t storage_gc_interval_ms;
/* This node cannot collect garbage at present, so the others take its shards. */
extern atomic_bool storage_gc_is_stuck;
extern const struct setting storage_settings[];

/* Validates the chosen stores' settings. On ERR_INVALID, *ret_setting names the faulty one. */
MUST_CHECK struct error *storage_check(struct op *op, const char **ret_setting);

/* Waits for an unreachable database until `is_told_to_stop` returns true. After a failure, the
 * caller must still call storage_close. */
MUST_CHECK struct error *storage_open(struct op *op, const struct data_directory *data,
	struct rocksdb_owner owner, bool (*is_told_to_stop)(void), struct storage *storage);

/* Opens only the row store, and does not pass the feature gate. It is for repairing the gate. */
MUST_CHECK struct error *storage_open_rows(struct op *op, const struct data_directory *data,
	bool (*is_told_to_stop)(void), struct storage *storage);

/* Opens only the rows, the content and the mail store, whatever the store's record says. It neither
 * claims the content store nor starts any work. */
MUST_CHECK struct error *storage_open_unchecked(struct op *op, const struct data_directory *data,
	bool (*is_told_to_stop)(void), struct storage *storage);

/* Opens a restored directory for inspection, with the embedded engine. `content_store` is a value
 * of content.store. No background work, index or consumer is started. */
MUST_CHECK struct error *storage_open_copy(struct op *op, const struct data_directory *data,
	const char *content_store, struct storage *storage);

/* Derives the values that depend on whether a setting is explicit. Call it after each load of the
 * settings. */
void storage_derive_settings(const struct config *file);

/* Returns the engine's name, as in engine.kind. */
const char *storage_engine_name(void);

/* Where content is kept: "the database", or a bucket and prefix without the endpoint. */
const char *storage_content_name(struct arena *arena);

/* Like storage_content_name(), followed by the fallback store if there is one. */
const char *storage_describe_content(struct arena *arena);

/* Does the database take connections? True for the embedded engine. */
bool storage_is_in_reach(const struct storage *storage);

/* Returns this node's data centre, or "" if the engine has none. */
const char *storage_datacenter(const struct storage *storage);

/* Closes the components, each after those that use it. */
void storage_close(struct storage *storage);
