/* James's routes for dead letters. What James calls a group is a consumer here. */

#include "admin/james/call.h"

#define GROUP(call) ((call)->names[0])
#define LETTER(call) ((call)->names[1])

static struct error *list_groups(struct james_call *call)
{
	struct james_list list = {V1("GET", "dead-letters"), "dead_letters"};
	json_t *groups = james_keep(call, json_object());
	while (james_next(call, &list))
		json_object_set_new(groups, james_text(list.item, "consumer").ptr, json_true());
	call->answer = james_sorted_keys(&call->op->arena, groups);
	return list.err;
}

static struct error *list_letters(struct james_call *call)
{
	const struct james_v1 *v1 = V1("GET", "dead-letters", .query = {{"consumer", GROUP(call)}});
	return james_answer_fields(call, (struct james_list){v1, "dead_letters"}, "id", NULL);
}

static struct error *find_letter(struct james_call *call, json_t **ret_letter)
{
	TRY(james_v1(call, V1("GET", "dead-letters/*", {LETTER(call)}), ret_letter));
	if (!slice_equal(james_text(*ret_letter, "consumer"), GROUP(call)))
		return james_fail(call, 404, "the group has no such dead letter");
	return NULL;
}

static struct error *show_letter(struct james_call *call)
{
	json_t *letter;
	TRY(find_letter(call, &letter));
	call->answer = json_incref(letter);
	return NULL;
}

static struct error *remove_letter(struct james_call *call)
{
	json_t *letter;
	struct error *err = find_letter(call, &letter);
	if (!err)
		err = james_v1(call, V1("DELETE", "dead-letters/*", {LETTER(call)}), NULL);
	return james_allow(call, 404, err);
}

static json_t *group_body(struct james_call *call)
{
	json_t *group = GROUP(call).len ? admin_json_text(GROUP(call)) : NULL;
	return james_keep(call, json_pack("{s:o*}", "consumer", group));
}

static struct error *remove_group(struct james_call *call)
{
	json_t *sums;
	return james_repeat(
		call, V1("POST", "delete-dead-letters", .body = group_body(call)), &sums);
}

/* The report has the counters under our names and under James's. */
static json_t *report_of(struct james_call *call, json_int_t redelivered, json_int_t failed)
{
	return james_keep(call, json_pack("{s:I, s:I, s:I, s:I, s:o*}", "redelivered", redelivered,
					"failed", failed, "successfulRedeliveriesCount",
					redelivered, "failedRedeliveriesCount", failed, "group",
					GROUP(call).len ? admin_json_text(GROUP(call)) : NULL));
}

static struct error *redeliver_many(struct james_call *call)
{
	uint64_t limit = 0;
	TRY(james_require(call, "action", "reDeliver"));
	TRY(james_number(call, "limit", 0, &limit));

	json_t *body = group_body(call), *reply;
	json_int_t redelivered = 0, failed = 0;
	do {
		if (limit)
			json_object_set_new(body, "limit",
				json_integer((json_int_t)limit - redelivered - failed));
		TRY(james_v1(call, V1("POST", "redeliver-dead-letters", .body = body), &reply));
		redelivered += (json_int_t)james_integer(reply, "redelivered");
		failed += (json_int_t)james_integer(reply, "failed");
		json_object_set(body, "after", json_object_get(reply, "next"));
	} while (james_text(reply, "next").len &&
		 (!limit || redelivered + failed < (json_int_t)limit));

	json_t *report = report_of(call, redelivered, failed);
	json_object_set_new(report, "runningOptions",
		json_pack("{s:o}", "limit", limit ? json_integer((json_int_t)limit) : json_null()));
	return james_record_task(call,
		GROUP(call).len ? "event-dead-letters-redeliver-group"
				: "event-dead-letters-redeliver-all",
		SLICE_NONE, report);
}

static struct error *redeliver_one(struct james_call *call)
{
	json_t *letter, *counts;
	TRY(james_require(call, "action", "reDeliver"));
	TRY(find_letter(call, &letter));
	TRY(james_v1(call, V1("POST", "dead-letters/*/redeliver", {LETTER(call)}), &counts));
	counts = report_of(call, (json_int_t)james_integer(counts, "redelivered"),
		(json_int_t)james_integer(counts, "failed"));
	return james_record_task(call, "event-dead-letters-redeliver-one", SLICE_NONE, counts);
}

/* clang-format off */
const struct james_route james_dead_letter_routes[] = {
	{"POST", "events/deadLetter", 201, redeliver_many, "action limit"},
	{"GET", "events/deadLetter/groups", 200, list_groups},
	{"GET", "events/deadLetter/groups/*", 200, list_letters},
	{"POST", "events/deadLetter/groups/*", 201, redeliver_many, "action limit"},
	{"DELETE", "events/deadLetter/groups/*", 204, remove_group},
	{"GET", "events/deadLetter/groups/*/*", 200, show_letter},
	{"POST", "events/deadLetter/groups/*/*", 201, redeliver_one, "action"},
	{"DELETE", "events/deadLetter/groups/*/*", 204, remove_letter},
	{0},
};
/* clang-format on */
