#pragma once

/* A client of Apache Cassandra's native protocol (v4 and v5). The caller must be able to tell
 * whether a write may have happened, so every failed request reports whether it was sent, to which
 * host, and every field of the server's error. The client retries only idempotent requests and
 * those that certainly did not run. Any thread may call it, and a call blocks until the response or
 * the operation's deadline. */

#include "base/op.h"
#include "base/slice.h"

enum cql_level {
	CQL_ANY = 0x0000,
	CQL_ONE = 0x0001,
	CQL_TWO = 0x0002,
	CQL_THREE = 0x0003,
	CQL_QUORUM = 0x0004,
	CQL_ALL = 0x0005,
	CQL_LOCAL_QUORUM = 0x0006,
	CQL_EACH_QUORUM = 0x0007,
	CQL_SERIAL = 0x0008,
	CQL_LOCAL_SERIAL = 0x0009,
	CQL_LOCAL_ONE = 0x000A,
};

enum cql_error_code {
	CQL_SERVER_ERROR = 0x0000,
	CQL_PROTOCOL_ERROR = 0x000A,
	CQL_BAD_CREDENTIALS = 0x0100,
	CQL_UNAVAILABLE = 0x1000,
	CQL_OVERLOADED = 0x1001,
	CQL_BOOTSTRAPPING = 0x1002,
	CQL_TRUNCATE_ERROR = 0x1003,
	CQL_WRITE_TIMEOUT = 0x1100,
	CQL_READ_TIMEOUT = 0x1200,
	CQL_READ_FAILURE = 0x1300,
	CQL_FUNCTION_FAILURE = 0x1400,
	CQL_WRITE_FAILURE = 0x1500,
	CQL_CDC_WRITE_FAILURE = 0x1600,
	CQL_CAS_WRITE_UNKNOWN = 0x1700,
	CQL_SYNTAX_ERROR = 0x2000,
	CQL_UNAUTHORIZED = 0x2100,
	CQL_INVALID = 0x2200,
	CQL_CONFIG_ERROR = 0x2300,
	CQL_ALREADY_EXISTS = 0x2400,
	CQL_UNPREPARED = 0x2500,
	/* These errors are detected by the client. */
	CQL_CLIENT_TIMEOUT = 0x10000, /* no response before the deadline */
	CQL_CONNECTION_LOST,          /* the connection broke during the request */
	CQL_NO_HOST,                  /* no host was available */
	CQL_CLIENT_BUSY,              /* max_requests_per_host was reached */
	CQL_AUTH_UNAVAILABLE, /* the host could not read system_auth, so nothing was executed */
};

enum cql_write_type {
	CQL_WRITE_NONE, /* the error has no write type */
	CQL_WRITE_SIMPLE,
	CQL_WRITE_BATCH,
	CQL_WRITE_UNLOGGED_BATCH,
	CQL_WRITE_COUNTER,
	CQL_WRITE_BATCH_LOG,
	CQL_WRITE_CAS,
	CQL_WRITE_VIEW,
	CQL_WRITE_CDC,
	CQL_WRITE_UNKNOWN, /* a write type that this client does not know */
};

/* The details of a failed request. After several attempts it describes the last one, but
 * `may_have_been_sent` and `is_uncertain` cover all of them. */
struct cql_failure {
	enum cql_error_code code;
	bool may_have_been_sent;      /* a byte of it may have reached a server */
	bool is_uncertain;            /* an attempt was sent and was not refused */
	enum cql_level level;         /* as reported by the server, if at all */
	int32_t received, required;   /* replicas; `received` counts live ones in CQL_UNAVAILABLE */
	int32_t failures;             /* read and write failures: replicas that failed */
	bool has_too_many_tombstones; /* v5, read failures: a replica gave this reason */
	bool data_present;            /* read timeouts and failures */
	enum cql_write_type write_type;
	int32_t contentions; /* v5, write timeouts of a CAS; else 0 */
	uint32_t attempts;
	char host[64]; /* the last host tried, "127.0.0.1:9042"; empty: none */
};

enum cql_type {
	CQL_TYPE_CUSTOM = 0x00,
	CQL_TYPE_ASCII = 0x01,
	CQL_TYPE_BIGINT = 0x02,
	CQL_TYPE_BLOB = 0x03,
	CQL_TYPE_BOOLEAN = 0x04,
	CQL_TYPE_COUNTER = 0x05,
	CQL_TYPE_DECIMAL = 0x06,
	CQL_TYPE_DOUBLE = 0x07,
	CQL_TYPE_FLOAT = 0x08,
	CQL_TYPE_INT = 0x09,
	CQL_TYPE_TIMESTAMP = 0x0B,
	CQL_TYPE_UUID = 0x0C,
	CQL_TYPE_VARCHAR = 0x0D,
	CQL_TYPE_VARINT = 0x0E,
	CQL_TYPE_TIMEUUID = 0x0F,
	CQL_TYPE_INET = 0x10,
	CQL_TYPE_DATE = 0x11,
	CQL_TYPE_TIME = 0x12,
	CQL_TYPE_SMALLINT = 0x13,
	CQL_TYPE_TINYINT = 0x14,
	CQL_TYPE_DURATION = 0x15,
	CQL_TYPE_LIST = 0x20,
	CQL_TYPE_MAP = 0x21,
	CQL_TYPE_SET = 0x22,
	CQL_TYPE_UDT = 0x30,
	CQL_TYPE_TUPLE = 0x31,
};

/* A value in wire format: the column's encoding, big-endian. */
struct cql_value {
	const uint8_t *ptr;
	int32_t length; /* CQL_NULL: null; CQL_UNSET: not bound */
};

#define CQL_NULL (-1)
#define CQL_UNSET (-2)

/* These build values. Those that take an arena allocate the encoded bytes in it. */
struct cql_value cql_from_bytes(struct slice bytes); /* borrows; text too */
struct cql_value cql_from_bigint(struct arena *arena, int64_t number);
struct cql_value cql_from_int(struct arena *arena, int32_t number);

/* These decode values. They return false if the value is null or has the wrong length for its
 * type. */
bool cql_to_bigint(struct cql_value value, int64_t *ret_number);
bool cql_to_int(struct cql_value value, int32_t *ret_number);
bool cql_to_boolean(struct cql_value value, bool *ret_flag);
bool cql_to_uuid(struct cql_value value, struct uuid *ret_uuid);
struct slice cql_to_bytes(struct cql_value value); /* null: the empty slice with ptr NULL */

/* ---- the cluster ---- */

struct cql_address {
	char host[64]; /* the address that the server advertises */
	char via[64];  /* where to connect instead: "address:port" */
};

struct cql_options {
	const char *const *contact_points; /* "host" or "host:port" */
	size_t contact_point_count;
	uint16_t port;          /* for peers and contact points without a port */
	const char *datacenter; /* the local one; opening fails if a contact point is elsewhere */
	const char *keyspace;   /* for statements that name no keyspace; may be NULL */
	const char *user, *password; /* NULL: no authentication */
	const char *password_file;   /* its last secret replaces `password`: base/secret_file.h */
	bool tls;
	const char *tls_ca_file;                         /* NULL: the system's CAs */
	const char *tls_certificate_file, *tls_key_file; /* NULL: none */
	bool tls_verify_host;
	uint8_t protocol_version; /* highest to offer: 5 or 4 */
	bool compression;         /* LZ4 */
	bool remote_datacenters;  /* allow failover to other data centres */
	/* Also connect to remote hosts, for requests that name a data centre. */
	bool connects_everywhere;
	uint32_t connections_per_host;
	uint32_t max_requests_per_host; /* in flight; further requests get CQL_CLIENT_BUSY */
	uint32_t connect_timeout_ms;
	uint32_t request_timeout_ms; /* of one attempt, within the operation's deadline */
	uint32_t heartbeat_ms;
	uint32_t suspect_ms; /* to answer the heartbeat that follows a request's timeout */
	uint32_t reconnect_min_ms, reconnect_max_ms;
	uint32_t speculative_delay_ms;         /* 0: never; only statements marked idempotent */
	const struct cql_address *address_map; /* for clusters behind NAT */
	size_t address_map_count;
	/* Lists the host IDs of the expected cluster. NULL, or no such file: the cluster that
	 * answers first is the expected one. */
	const char *identity_file;
};

/* Returns the default options, for a cluster on 127.0.0.1. */
struct cql_options cql_default_options(void);

struct cql_cluster;

/* Connects to a contact point, reads the ring and checks the data centre. Copies the options.
 * Returns ERR_UNAVAILABLE if no contact point responds, and ERR_INVALID if the options are invalid
 * or do not match the cluster. */
MUST_CHECK struct error *cql_cluster_open(
	struct op *op, const struct cql_options *options, struct cql_cluster **ret_cluster);
/* Does not wait for responses: requests in flight fail with CQL_CONNECTION_LOST. */
void cql_cluster_close(struct cql_cluster *cluster);

/* Writes the cluster's host IDs to `identity_file`, now and whenever a host joins. */
MUST_CHECK struct error *cql_cluster_save_identity(struct op *op, struct cql_cluster *cluster);

/* Logs in to any contact point on a new connection, as a start would. One thread at a time. */
MUST_CHECK struct error *cql_cluster_probe(struct op *op, struct cql_cluster *cluster);

struct cql_host {
	char address[64];
	char datacenter[64];
	char rack[64];
	char release_version[32];
	bool is_up; /* a connection to it is open */
	bool is_local;
	bool is_foreign;   /* a host of another cluster answers at this address */
	bool is_refused;   /* it answers, but the login or TLS fails */
	char trouble[200]; /* why the last connection ended */
	struct uuid id;    /* nil: not known yet */
};

/* Returns the current members of the cluster, allocated in the arena. */
void cql_cluster_hosts(struct cql_cluster *cluster, struct arena *arena,
	struct cql_host **ret_hosts, size_t *ret_count);

/* Waits until all hosts that are up report the same schema version. Sets *ret_agreed to false if
 * the deadline (10 s if the operation has none) passes first. */
MUST_CHECK struct error *cql_await_schema_agreement(
	struct op *op, struct cql_cluster *cluster, bool *ret_agreed);

/* ---- statements and requests ---- */

struct cql_statement;

/* Returns the statement for a CQL text with `?` markers. It is prepared on each host at first use,
 * and again if the host evicts it. The cluster owns the statement. The same text and flag always
 * give the same statement. */
struct cql_statement *cql_statement(struct cql_cluster *cluster, const char *text, bool idempotent);

/* Returns true if every host of the local data centre is a replica of every partition in the
 * statement's keyspace. Routing then makes no difference, so writes to several partitions may share
 * a batch. Returns false until the statement has been prepared and its keyspace is known. */
bool cql_is_everywhere(struct cql_cluster *cluster, const struct cql_statement *statement);

/* A statement with its values. */
struct cql_bound {
	struct cql_statement *statement; /* NULL: `text` is sent as it is, without values */
	const char *text;
	const struct cql_value *values;
	size_t value_count;
};

enum cql_batch {
	CQL_NO_BATCH, /* one statement */
	CQL_BATCH_LOGGED,
	CQL_BATCH_UNLOGGED,
};

struct cql_request {
	const struct cql_bound *statements;
	size_t count;
	enum cql_batch batch;
	enum cql_level level;
	enum cql_level serial_level; /* SERIAL or LOCAL_SERIAL, for a conditional statement */
	bool has_timestamp;          /* false: the server assigns the timestamp */
	int64_t timestamp_us;        /* default timestamp of the request's writes */
	uint32_t page_rows;          /* 0: all rows at once */
	struct slice paging_state;   /* from the previous page; empty: the first page */
	/* The serialized partition key, from which the token is computed. If
	 * it is empty, any host of the local data centre may coordinate. */
	struct slice routing_key;
	bool idempotent;        /* may be retried on another host, and sent speculatively */
	bool trace;             /* asks for a tracing id */
	const char *host;       /* use only this host (see cql_cluster_hosts); NULL: any */
	const char *datacenter; /* only its hosts are asked; NULL: as the options say */
};

struct cql_column {
	struct slice name;
	enum cql_type type;
};

/* A query result, allocated in the operation's arena. */
struct cql_result {
	size_t column_count;
	const struct cql_column *columns;
	size_t row_count;
	const struct cql_value *values; /* row after row */
	struct slice paging_state;      /* empty: there are no more rows */
	const struct slice *warnings;
	size_t warning_count;
	bool has_tracing_id;
	struct uuid tracing_id;
	char host[64]; /* the coordinator */
};

static inline struct cql_value cql_at(const struct cql_result *result, size_t row, size_t column)
{
	return result->values[row * result->column_count + column];
}

/* Returns the index of the named column, or SIZE_MAX if there is none. */
size_t cql_find_column(const struct cql_result *result, const char *name);

/* Sends a request and waits for the result. A conditional statement that was not applied is a
 * success whose first column, "[applied]", is false.
 *
 * Errors are ERR_UNAVAILABLE (not sent, or refused as unavailable, overloaded or bootstrapping),
 * ERR_TIMEOUT (no response, or a timeout or failure in the server), ERR_INVALID (the statement is
 * wrong) or ERR_INTERNAL. A caller that writes must not rely on the kind, and must examine
 * *ret_failure: for example, a conditional write can be refused after Paxos has accepted it. */
MUST_CHECK struct error *cql_execute(struct op *op, struct cql_cluster *cluster,
	const struct cql_request *request, struct cql_result *ret_result,
	struct cql_failure *ret_failure);

/* Executes independent requests concurrently, like cql_execute(). Each array has one entry per
 * request. ret_errors[n] is NULL if request n succeeded. */
void cql_execute_many(struct op *op, struct cql_cluster *cluster,
	const struct cql_request *requests, size_t count, struct cql_result *ret_results,
	struct cql_failure *ret_failures, struct error **ret_errors);
