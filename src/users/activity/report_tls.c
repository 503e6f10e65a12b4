/* Parses a TLS report. */

#include <jansson.h>
#include <time.h>

#include "users/activity/report.h"

/* Parsed JSON can take a hundred times the memory of its text. */
#define JSON_BYTES_MAX KIB(256)

static struct slice text_of(struct op *op, const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));
	return arena_dup(&op->arena, slice_from_cstr(text ? text : ""));
}

static uint64_t count_of(const json_t *object, const char *name)
{
	json_int_t count = json_integer_value(json_object_get(object, name));
	return count > 0 ? (uint64_t)count : 0;
}

/* Returns the start of the date's day in seconds, or 0 if the text is not a date. */
static uint64_t seconds_of(struct op *op, struct slice text)
{
	struct tm day = {0};
	time_t seconds =
		strptime(arena_cstr(&op->arena, text), "%Y-%m-%d", &day) ? timegm(&day) : 0;
	return seconds > 0 ? (uint64_t)seconds : 0;
}

/* Adds the sessions of one policy to the report. Its failure details need not explain every
 * failure, and may count one session twice, so the summary's total decides. */
static void add_policy(struct op *op, struct report *report, const json_t *policy)
{
	const json_t *summary = json_object_get(policy, "summary");
	const json_t *details = json_object_get(policy, "failure-details");
	uint64_t passed = count_of(summary, "total-successful-session-count");
	uint64_t failed = count_of(summary, "total-failure-session-count");
	if (passed)
		report_add_line(&op->arena, report,
			(struct report_line){report->reporter, .passed = passed});
	for (size_t i = 0; i < json_array_size(details) && failed; i++) {
		const json_t *detail = json_array_get(details, i);
		uint64_t count = MIN_OF(count_of(detail, "failed-session-count"), failed);
		report_add_line(&op->arena, report,
			(struct report_line){
				report->reporter, text_of(op, detail, "result-type"), 0, count});
		failed -= count;
	}
	if (failed)
		report_add_line(&op->arena, report,
			(struct report_line){
				report->reporter, SLICE("no reason given"), 0, failed});
}

struct error *report_parse_tls(struct op *op, struct slice json, struct report *report)
{
	json_error_t fault;
	if (json.len > JSON_BYTES_MAX)
		return op_fail(op, ERR_INVALID, "its JSON has more than 256 KiB");
	json_auto_t *root = json_loadb(json.ptr, json.len, 0, &fault);
	if (!root)
		return op_fail(op, ERR_INVALID, "its JSON is invalid in line %d", fault.line);
	const json_t *policies = json_object_get(root, "policies");
	report->kind = REPORT_TLS;
	report->reporter = text_of(op, root, "organization-name");
	report->id = text_of(op, root, "report-id");
	report->begin_s =
		seconds_of(op, text_of(op, json_object_get(root, "date-range"), "start-datetime"));
	report->domain = text_of(
		op, json_object_get(json_array_get(policies, 0), "policy"), "policy-domain");
	for (size_t i = 0; i < json_array_size(policies); i++)
		add_policy(op, report, json_array_get(policies, i));
	return NULL;
}
