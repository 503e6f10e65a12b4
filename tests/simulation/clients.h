#pragma once

/* The simulated clients, and a simple model of what their operations must leave. Only a message's
 * owner changes it, but many owners share a mailbox, an account and a server. */

#include "storage/consistency/ledger.h"
#include "storage/blob/blob.h"
#include "mail/store/folders/acl.h"
#include "mail/store/store.h"

#define NODES 2
#define CLIENTS_MAX 8
#define MESSAGES_MAX 160
#define BOXES 3

/* The kind of row store. */
enum sim_kind { SIM_ATOMIC, SIM_EMBEDDED, SIM_CLUSTER };

struct model;
struct replicated;

struct sim_node {
	struct mail_store *store;
	struct ledger *ledger;
	struct engine *engine;             /* this node's engine, with its own faults */
	struct replicated *store_of_model; /* SIM_CLUSTER: the store under `engine` */
	uint64_t stopped_until_ns;         /* as after SIGSTOP, it makes no step until then */
	bool is_down;                      /* crashed: clients ignore any result from it */
	unsigned centre;
	uint64_t next_refresh_ns;
	int crashes;
	int busy;             /* clients and workers that are using it */
	int contents_besides; /* extra blobs of batch appends in progress */
};

/* The states that the model allows for a message. */
enum { PLACE_NONE = 1 << BOXES };

struct sim_message {
	int owner;
	char content[96];
	size_t own_length; /* the rest of the content is shared; 0: none is */
	unsigned places; /* a bit for each box it may be in, and PLACE_NONE; exactly one is true */
	unsigned kw_maybe; /* bit 0: may be without the owner's keyword; bit 1: may have it */
	bool is_settled;   /* its last change had a certain outcome */
	uint32_t uid;      /* its last acknowledged UID; 0: unknown */
	int together;      /* 1 + the index of the first in its batch; 0: no batch */
	int instead;       /* 1 + the index of the message it replaces; 0: none */
};

struct sim_world {
	uint64_t seed;
	enum sim_kind kind;
	int node_count;
	struct engine *rows; /* the rows without injected faults; in a cluster, one node's engine */
	struct model *model; /* SIM_CLUSTER */
	unsigned centres;
	unsigned replicas; /* in each */
	bool has_weather;
	bool has_followers;
	bool is_spread_out; /* the second node may be in the second data centre */
	struct blob_store *blobs[NODES];
	struct sim_node nodes[NODES];
	struct account_id account;
	struct slice boxes[BOXES];
	struct sim_message messages[MESSAGES_MAX];
	int message_count;
	bool has_shared; /* some messages share content */
	int clients_left;
	bool has_stops;    /* a node stalls for long while another collects garbage */
	bool clients_roam; /* clients switch between nodes */
	int subscriptions; /* a bit for each subscription at the last check; -1: no check yet */
	/* For each client, a bit for each rights value that its grantee may have on box 0. */
	unsigned rights_may[CLIENTS_MAX];
	/* Operations that a crash may have interrupted between content and commit. */
	unsigned cut_off;
	unsigned notes_elsewhere; /* candidates that only the second data centre still has */
	int steps;
	char failure[512]; /* the first failure found */
};

void sim_fail(struct sim_world *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Grows whenever a node shows a copy, which may be behind. */
int64_t sim_copy_reads(void);

void client_run(void *argument);

/* The rights values that clients grant are below this. */
#define RIGHTS_MAX 4

/* The account whose ACL entry only this client changes. */
struct account_id sim_grantee(int client);

struct client {
	struct sim_world *world;
	int number;
	int node;
	int operations;
	struct shared_content shared; /* shared by this client's messages */
	/* The state of a reader that applies only QRESYNC deltas. */
	struct uid_set known; /* allocated in the client's long-lived operation */
	uint64_t known_modseq;
	uint32_t known_uidnext;
	uint64_t last_highest;
};

/* The checks that run after the faults have ended. check_world() runs again after a restart. */
void check_world(struct sim_world *w, struct mail_store *store, const char *when);
void check_vault(struct sim_world *w, struct mail_store *store);
void check_reclaim(struct sim_world *w, struct mail_store *store);
void check_content(struct sim_world *w, struct mail_store *store);
