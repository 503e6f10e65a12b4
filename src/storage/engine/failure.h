#pragma once

/* Classifies the failures of a replicated engine, and derives from each what is known about the
 * request's outcome. The same table serves all such engines and requests. The functions are
 * pure. */

#include "base/error.h"
#include "storage/engine/level.h"

enum failure_code {
	FAILURE_NONE,
	/* The request was rejected before it ran. A CAS has exceptions: see failure_outcome(). */
	FAILURE_NO_HOST,     /* no host was reachable, so nothing was sent */
	FAILURE_BUSY,        /* the client has reached its limit on requests in flight */
	FAILURE_UNAVAILABLE, /* too few replicas alive for the level that the error names */
	FAILURE_OVERLOADED,
	FAILURE_BOOTSTRAPPING,
	/* The request failed while running, so it may have been executed. */
	FAILURE_READ_TIMEOUT,
	FAILURE_READ_FAILURE,
	FAILURE_WRITE_TIMEOUT,
	FAILURE_WRITE_FAILURE,
	FAILURE_CAS_UNKNOWN, /* CAS_WRITE_UNKNOWN */
	FAILURE_SERVER_ERROR,
	FAILURE_CLIENT_TIMEOUT,  /* sent, but no response in time */
	FAILURE_CONNECTION_LOST, /* sent, but the connection closed */
	/* The request itself is at fault, not the cluster's state, so no other level helps. */
	FAILURE_REJECTED,
	FAILURE_CODE_COUNT,
};

enum failure_write {
	FAILURE_WRITE_NONE, /* the error names no write type */
	FAILURE_WRITE_SIMPLE,
	FAILURE_WRITE_BATCH,
	FAILURE_WRITE_UNLOGGED_BATCH,
	FAILURE_WRITE_COUNTER,
	FAILURE_WRITE_BATCH_LOG,
	FAILURE_WRITE_CAS,
	FAILURE_WRITE_VIEW,
	FAILURE_WRITE_CDC,
	FAILURE_WRITE_UNKNOWN,
	FAILURE_WRITE_COUNT,
};

enum failure_request { FAILURE_OF_READ, FAILURE_OF_WRITE, FAILURE_OF_CAS, FAILURE_REQUEST_COUNT };

struct failure {
	enum failure_code code;
	enum failure_write write;
	enum level level; /* the level that an UNAVAILABLE names */
	/* An earlier attempt of the same request may have been executed. */
	bool tried_before;
};

const char *failure_code_name(enum failure_code code);

/* Returns the error kind for this failure: ERR_UNAVAILABLE, ERR_TIMEOUT (reads only), ERR_UNCERTAIN
 * or ERR_INTERNAL. A CAS counts as refused only if that is certain. An UNAVAILABLE must name a
 * serial level for that, because one that names the commit level can come after the CAS was
 * decided, as can OVERLOADED. */
enum error_kind failure_outcome(enum failure_request request, const struct failure *failure);

/* Can the same request succeed at another level? True when replicas are missing or slow. */
bool failure_means_fallback(const struct failure *failure);

/* Returns the outcome of a request that failed twice. It is uncertain if either attempt was. */
enum error_kind failure_outcome_of_two(enum error_kind first, enum error_kind second);
