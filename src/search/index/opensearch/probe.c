/* Checks every OpenSearch host, and the write alias, for health. */

#include "search/index/opensearch/opensearch_private.h"

#include "base/health.h"

HEALTH_SIGNAL(host_fails, HEALTH_INDEX, 2,
	"an OpenSearch host is unavailable; while no host responds, searches read the messages and "
	"indexing waits");
HEALTH_SIGNAL(alias_is_index, HEALTH_INDEX, 1,
	"OpenSearch has an index under the name of the write alias; the next index update deletes "
	"it, or delete it yourself");

#define PROBE_TIMEOUT_MS 3000
#define ANSWER_MAX KIB(64)

struct probing {
	struct op *op;
	struct opensearch *shared;
	const _Atomic bool *is_stopping;
};

/* 404 is no failure: the index is created with the first mail. */
static struct error *get(
	const struct probing *p, size_t host, const char *path, struct slice *ret_answer)
{
	const char *origin = p->shared->hosts[host];
	struct http_request request = {.method = "GET",
		.url = arena_printf(
			&p->op->arena, "%s/%s/%s", origin, p->shared->write_alias, path),
		.answer_max = ANSWER_MAX,
		.timeout_ms = PROBE_TIMEOUT_MS,
		.is_probe = true,
		.is_cancelled = p->is_stopping};
	http_send(p->op, p->shared->http, &request);
	*ret_answer = request.status == 200 ? request.answer : SLICE("");
	if (request.status == 200 || request.status == 404)
		return NULL;
	if (request.status)
		return op_fail(p->op, ERR_UNAVAILABLE, "%s responds with status %d", origin,
			request.status);
	return op_fail(p->op, ERR_UNAVAILABLE, "%s: %s", origin, request.problem);
}

/* The response is keyed by the name of the real index. */
static struct error *check_alias(const struct probing *p, size_t host)
{
	struct slice answer;
	uint64_t shards = 0;
	TRY(get(p, host, "_settings/index.number_of_shards?flat_settings=true", &answer));
	if (answer.len)
		TRY(opensearch_parse_shards(p->op, answer, p->shared->write_alias, &shards));
	if (shards) {
		p->shared->is_prepared = false;
		health_raise(&alias_is_index, p->shared->write_alias);
	} else {
		health_clear(&alias_is_index);
	}
	return NULL;
}

/* Each host also gets an empty search that allows no partial results, which fails if a shard is
 * missing. */
bool opensearch_probe(struct index *index, struct op *op, const _Atomic bool *is_stopping)
{
	const struct probing p = {op, ((struct opensearch_view *)index)->shared, is_stopping};
	struct error *first = NULL;
	for (size_t host = 0; host < p.shared->host_count && !*is_stopping; host++) {
		struct slice answer;
		struct error *err = check_alias(&p, host);
		if (!err)
			err = get(&p, host,
				"_search?size=0&terminate_after=1&allow_partial_search_results="
				"false",
				&answer);
		first = first ? first : err;
	}
	health_record(&host_fails, op, first);
	return !first;
}
