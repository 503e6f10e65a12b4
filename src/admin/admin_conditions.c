/* An entity tag is the hash of the GET's response, so no record needs to store a version. */

#include "admin/admin_conditions.h"

#include <stdlib.h>

#include "base/digest.h"
#include "base/fair_share.h"
#include "base/sync.h"

#define LOCK_COUNT 64

/* These locks make the check and the write of a conditional change atomic against other conditional
 * changes on this node. A lock is chosen by the route's path, so that a slow account does not hold
 * up the changes of aliases. */
static struct mutex change_locks[LOCK_COUNT] = {[0 ... LOCK_COUNT - 1] = MUTEX_INIT};

static const struct admin_route *sibling(const struct admin_route *route, const char *method)
{
	const struct admin_route *other;
	for (size_t i = 0; (other = admin_route_at(i)); i++)
		if (strcmp(other->method, method) == 0 && strcmp(other->path, route->path) == 0)
			break;
	return other;
}

static const char *tag_of(struct arena *arena, const json_t *answer)
{
	uint8_t digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	char *text = json_dumps(answer, JSON_COMPACT | JSON_SORT_KEYS);
	sha256_of(slice_from_cstr(text), digest);
	free(text);
	sha256_hex(digest, hex);
	return arena_printf(arena, "\"%.32s\"", hex);
}

/* *ret_tag is NULL if the resource does not exist. */
static struct error *read_tag(struct admin_request *request, const char **ret_tag)
{
	const struct admin_route *get = sibling(request->route, "GET");
	if (!get || !get->answer || get->role > request->route->role ||
		!sibling(request->route, "PUT"))
		return op_fail(&request->op, ERR_INVALID,
			"this route takes neither If-Match nor If-None-Match");

	struct error *err = get->handler(request);
	*ret_tag = err ? NULL : tag_of(&request->op.arena, request->answer);
	json_decref(request->answer);
	request->answer = NULL;
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

static bool has_tag(struct slice list, const char *tag)
{
	for (struct slice one; tag && slice_split(&list, ',', &one);)
		if (slice_equal(slice_trim(one), SLICE("*")) ||
			slice_equal(slice_trim(one), slice_from_cstr(tag)))
			return true;
	return false;
}

static struct error *change_if_current(struct admin_request *request)
{
	const char *tag = NULL;
	AUTO_LOCK(
		&change_locks[fair_share_key(slice_from_cstr(request->route->path)) % LOCK_COUNT]);
	TRY(read_tag(request, &tag));
	const bool is_outdated = request->if_match.ptr && !has_tag(request->if_match, tag);
	if (!is_outdated && !has_tag(request->if_none_match, tag))
		return request->route->handler(request);

	request->status = MHD_HTTP_PRECONDITION_FAILED;
	return op_fail(&request->op, ERR_EXISTS,
		is_outdated ? "it has changed since it was read; nothing was changed"
			    : "it exists already; nothing was changed");
}

struct error *admin_run_conditionally(struct admin_request *request)
{
	const bool is_read = strcmp(request->route->method, "GET") == 0;
	if (!is_read && (request->if_match.ptr || request->if_none_match.ptr))
		return change_if_current(request);

	TRY(request->route->handler(request));
	if (is_read && request->answer && sibling(request->route, "PUT"))
		request->etag = tag_of(&request->op.arena, request->answer);
	return NULL;
}
