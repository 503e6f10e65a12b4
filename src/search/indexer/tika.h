#pragma once

/* A client for Apache Tika's server (PUT /tika), which extracts text from most file formats. Tika
 * parses untrusted files, so it may be slow, crash or return anything. Any thread may call. */

#include <stdatomic.h>

#include "base/op.h"
#include "wire/http/http.h"

struct tika;

struct tika_options {
	const char *url; /* "http://host:port"; copied */
	uint64_t connect_ms;
	uint64_t timeout_ms;            /* for one file */
	uint64_t text_bytes;            /* limit per file; the rest is dropped */
	const atomic_bool *is_stopping; /* cancels requests in flight */
};

/* Returns ERR_INVALID if the URL is malformed. */
MUST_CHECK struct error *tika_open(
	struct op *op, const struct tika_options *options, struct tika **ret_tika);
void tika_close(struct tika *tika);

enum tika_outcome {
	TIKA_READ,   /* final: the text, possibly empty */
	TIKA_FAILED, /* Tika failed, possibly because of this file */
	TIKA_AWAY,   /* Tika is unavailable; the file is not at fault */
};

/* Extracts a file's text, which may contain any bytes. On failure, *ret_problem has the reason. */
enum tika_outcome tika_read(struct op *op, struct tika *tika, struct slice content,
	struct slice *ret_text, const char **ret_problem);

/* Returns true if GET /version succeeds. */
bool tika_answers(struct op *op, struct tika *tika);

/* Classifies a finished request. Exported for tests. */
enum tika_outcome tika_judge(
	struct op *op, const struct http_request *request, const char **ret_problem);
