/* James's routes for mail repositories. */

#include "base/json_text.h"
#include "admin/james/call.h"
#include "base/clock.h"
#include "format/james_names.h"
#include "mta/repository/repository.h"

/* /v1/repositories stops counting at this number of mails. */
#define COUNTED_MAX 1000

#define NAME(call) james_repository_name(&(call)->op->arena, (call)->names[0])
#define MAIL(call) ((call)->names[1])

static json_t *repository_json(struct slice name)
{
	if (slice_equal(name, SLICE("errors")))
		name = SLICE("error");
	return json_pack("{s:o, s:o}", "repository",
		json_sprintf("var/mail/" SLICE_FMT "/", SLICE_ARG(name)), "path",
		json_sprintf("var%%2Fmail%%2F" SLICE_FMT "%%2F", SLICE_ARG(name)));
}

static struct error *list_repositories(struct james_call *call)
{
	struct james_list list = {V1("GET", "repositories"), "repositories"};
	call->answer = json_array();
	while (james_next(call, &list))
		json_array_append_new(call->answer, repository_json(james_text(list.item, "name")));
	return list.err;
}

/* James writes *@example.org for a domain. */
static struct slice address_filter(const struct james_call *call, const char *name)
{
	struct slice value = james_parameter(call, name);
	return slice_starts_with(value, SLICE("*@")) ? slice_from(value, 2) : value;
}

/* Reads the ids of the first `count` mails that match the request's filters. */
static struct error *read_ids(struct james_call *call, uint64_t count, json_t **ret_ids)
{
	struct james_list list = {
		V1("GET", "repositories/*/mails", {NAME(call)},
			{{"sender", address_filter(call, "sender")},
				{"recipient", address_filter(call, "recipient")}}),
		"mails"};
	uint64_t older_ms = 0, younger_ms = UINT64_MAX;
	*ret_ids = james_keep(call, json_array());
	TRY(james_duration(call, "updatedBefore", 1, &older_ms));
	TRY(james_duration(call, "updatedAfter", 1, &younger_ms));

	const uint64_t now_us = clock_realtime_us();
	while (json_array_size(*ret_ids) < count && james_next(call, &list)) {
		const uint64_t age_ms =
			(now_us - MIN_OF(now_us, james_integer(list.item, "stored_us"))) / 1000;
		if (age_ms >= older_ms && age_ms < younger_ms)
			json_array_append(*ret_ids, json_object_get(list.item, "id"));
	}
	return list.err;
}

static struct error *show_repository(struct james_call *call)
{
	struct james_list list = {V1("GET", "repositories"), "repositories"};
	uint64_t size = 0;
	json_t *ids;
	while (james_next(call, &list))
		if (slice_equal(james_text(list.item, "name"), NAME(call)))
			size = james_integer(list.item, "mails");
	TRY(list.err);
	if (!repository_name_is_valid(NAME(call)))
		return james_fail(call, 404, "no such repository");
	/* A token that may not list the mail gets the capped count. */
	if (size >= COUNTED_MAX) {
		TRY(james_allow(call, 403, read_ids(call, UINT64_MAX, &ids)));
		size = MAX_OF(size, json_array_size(ids));
	}
	call->answer = repository_json(NAME(call));
	json_object_set_new(call->answer, "size", json_integer((json_int_t)size));
	return NULL;
}

/* A repository need not be created, so this handler only checks the name. */
static struct error *create_repository(struct james_call *call)
{
	TRY(james_v1(call, V1("GET", "repositories"), NULL));
	return repository_name_is_valid(NAME(call))
		       ? NULL
		       : james_fail(call, 400, "that is no valid name for a repository");
}

static struct error *list_mails(struct james_call *call)
{
	uint64_t offset = 0, limit = INT32_MAX;
	json_t *ids;
	TRY(james_number(call, "offset", 0, &offset));
	TRY(james_number(call, "limit", 1, &limit));
	TRY(read_ids(call, offset + limit, &ids));
	call->answer = json_incref(ids);
	return james_window(call, ids);
}

static struct error *show_mail(struct james_call *call)
{
	const char *accept =
		MHD_lookup_connection_value(call->request->connection, MHD_HEADER_KIND, "Accept");
	json_t *mail;
	if (slice_starts_with_nocase(slice_from_cstr(accept), SLICE("message/rfc822")))
		return james_v1(call,
			V1("GET", "repositories/*/mails/*/content", {NAME(call), MAIL(call)}),
			NULL);
	TRY(james_v1(call, V1("GET", "repositories/*/mails/*", {NAME(call), MAIL(call)}), &mail));
	call->answer = json_pack("{s:O, s:o, s:O, s:o, s:o, s:o, s:o, s:o, s:O}", "name",
		json_object_get(mail, "id"), "sender", james_text_or_null(mail, "sender"),
		"recipients", json_object_get(mail, "recipients"), "state",
		admin_json_text(NAME(call)), "error", james_text_or_null(mail, "reason"),
		"remoteHost", james_text_or_null(mail, "helo"), "remoteAddr",
		james_text_or_null(mail, "client_address"), "lastUpdated",
		james_time_json(james_integer(mail, "stored_us")), "messageSize",
		json_object_get(mail, "bytes"));
	return NULL;
}

static struct error *remove_mail(struct james_call *call)
{
	const struct james_v1 *v1 =
		V1("DELETE", "repositories/*/mails/*", {NAME(call), MAIL(call)});
	return james_allow(call, 404, james_v1(call, v1, NULL));
}

static struct error *clear(struct james_call *call)
{
	json_t *sums;
	TRY(james_repeat(call,
		V1("POST", "repositories/*/expire", {NAME(call)},
			BODY(call, "{s:i}", "older_than_s", 0)),
		&sums));
	return james_record_task(call, "clear-mail-repository", SLICE_NONE, sums);
}

/* The caller has read all ids first, because the rules may store a mail in the repository again.
 * /v1 returns 409 for a mail that stays in the repository. */
static struct error *reprocess_each(struct james_call *call, const json_t *ids, const char *type)
{
	json_int_t done = 0, failed = 0;
	for (size_t i = 0; i < json_array_size(ids); i++) {
		struct slice id = json_slice(json_array_get(ids, i));
		struct error *err = james_v1(call,
			V1("POST", "repositories/*/mails/*/reprocess", {NAME(call), id}), NULL);
		done += !err;
		failed += err && call->failure == 409;
		TRY(james_allow(call, 409, MAIL(call).len ? err : james_allow(call, 404, err)));
	}
	return james_record_task(call, type, SLICE_NONE,
		james_keep(call, json_pack("{s:I, s:I}", "reprocessed", done, "failed", failed)));
}

static struct error *reprocess(struct james_call *call)
{
	uint64_t limit = UINT64_MAX;
	json_t *ids;
	TRY(james_require(call, "action", "reprocess"));
	if (james_parameter(call, "consume").ptr)
		TRY(james_require(call, "consume", "true"));
	if (MAIL(call).len)
		return reprocess_each(call,
			james_keep(call, json_pack("[o]", admin_json_text(MAIL(call)))),
			"reprocessing-one");
	TRY(james_number(call, "limit", 1, &limit));
	TRY(read_ids(call, limit, &ids));
	return reprocess_each(call, ids, "reprocessing-all");
}

/* clang-format off */
const struct james_route james_repository_routes[] = {
	{"GET", "mailRepositories", 200, list_repositories},
	{"GET", "mailRepositories/*", 200, show_repository},
	{"PUT", "mailRepositories/*", 204, create_repository, "protocol"},
	{"GET", "mailRepositories/*/mails", 200, list_mails, "offset limit sender recipient updatedBefore updatedAfter"},
	{"DELETE", "mailRepositories/*/mails", 201, clear},
	{"PATCH", "mailRepositories/*/mails", 201, reprocess, "action queue processor consume limit"},
	{"GET", "mailRepositories/*/mails/*", 200, show_mail},
	{"DELETE", "mailRepositories/*/mails/*", 204, remove_mail},
	{"PATCH", "mailRepositories/*/mails/*", 201, reprocess, "action queue processor consume"},
	{0},
};
/* clang-format on */
