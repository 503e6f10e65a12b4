/* Finds DMARC and TLS reports among a message's attachments, records them, and sums up the stored
 * reports of a domain. */

#include "users/activity/reports.h"

#include <stdlib.h>

#include "format/mime_field.h"
#include "users/activity/recorder.h"
#include "users/activity/report_child.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/hash_map.h"
#include "base/health.h"
#include "base/log.h"
#include "format/mime.h"

#define ATTACHMENTS_MAX 3
#define REPORTS_READ_MAX 2000

HEALTH_SIGNAL(parser_fails, HEALTH_SERVICE, 3,
	"DMARC and TLS reports are not read; let holdfastd start a process and use seccomp");

bool reports_are_read(void)
{
	return activity_config.reads_reports && recorder_is_open();
}

static uint64_t today(void)
{
	return clock_realtime_us() / US_PER_S / 86400;
}

static struct slice key_of(struct arena *arena, uint64_t day, struct slice hash)
{
	struct buf key = buf_in(arena);
	buf_append(&key, key_u32_row(arena, (uint32_t)day));
	buf_append(&key, hash);
	return buf_as_slice(&key);
}

static bool is_about(struct slice name, struct slice domain)
{
	size_t start = name.len - MIN_OF(name.len, domain.len);
	return slice_equal_nocase(slice_from(name, start), domain) &&
	       (!start || AT(name, start - 1) == '.');
}

/* Parses and records one report. A report that arrives twice gets the same row key, and so counts
 * once. */
static struct error *take_report(struct op *op, struct slice domain, struct slice bytes)
{
	struct arena *arena = &op->arena;
	struct report *report = ARENA_NEW(arena, struct report);
	struct buf lines = buf_in(arena), name = buf_in(arena);
	uint8_t hash[SHA256_SIZE];
	struct error *err = report_parse_in_child(op, bytes, report);
	/* An invalid report is the sender's fault, so it does not count against the server's
	 * health. */
	if (!err || err->kind == ERR_UNAVAILABLE)
		health_record(&parser_fails, op, err);
	TRY(err);
	uint64_t day = report->begin_s / 86400;
	if (!is_about(report->domain, domain))
		return op_fail(op, ERR_INVALID, "it is about another domain");
	if (day > today() + 1 || day + SENDER_REPORT_DAYS < today())
		return op_fail(op, ERR_INVALID, "its period is too old, or in the future");
	for (size_t i = 0; i < report->line_count; i++)
		buf_slice(&lines, row_encode_in(arena, &report_line_row, &report->lines[i]));
	buf_u8(&name, (uint8_t)report->kind);
	buf_slice(&name, report->reporter);
	buf_slice(&name, report->domain);
	buf_slice(&name, report->id);
	sha256_of(buf_as_slice(&name), hash);
	const struct sender_report row = {
		(uint8_t)report->kind, report->reporter, buf_as_slice(&lines)};
	recorder_put(&sender_report_table, domain,
		key_of(arena, day, slice_of(hash, sizeof(struct uuid))),
		row_encode_in(arena, &sender_report_row, &row));
	return NULL;
}

/* Could the part be a report? Reporters use many media types for their files. */
static bool may_be_report(const struct mime_part *part)
{
	static const char *const subtypes[] = {"gzip", "x-gzip", "zip", "x-zip", "x-zip-compressed",
		"xml", "octet-stream", "tlsrpt+gzip", "tlsrpt+json"};
	for (size_t i = 0; part->kind == MIME_LEAF && i < ARRAY_SIZE(subtypes); i++)
		if (slice_equal_nocase(part->subtype, slice_from_cstr(subtypes[i])))
			return true;
	return false;
}

void reports_take(const struct op *cause, struct slice domain, struct slice message)
{
	AUTO_OP(op, "report");
	const struct mime_part *root = mime_scan(&op.arena, message);
	unsigned count = 0;
	op.id = cause->id;
	for (const struct mime_part *part = root; part && count < ATTACHMENTS_MAX;
		part = mime_next(root, part)) {
		if (!may_be_report(part))
			continue;
		count++;
		struct error *err =
			take_report(&op, domain, mime_decoded_body(&op.arena, part, message));
		if (err)
			log_info(&op, "report-ignored", FIELD_SLICE("domain", domain),
				FIELD_ERROR(&op, err));
	}
}

/* ---- The summary ---- */

struct summing {
	struct op *op;
	struct hash_map by_name;
	struct report_total **totals;
	size_t count;
};

static void add_reporter(struct arena *arena, struct report_total *total, struct slice reporter)
{
	for (size_t i = 0; i < total->reporter_count; i++)
		if (slice_equal(total->reporters[i], reporter))
			return;
	if (total->reporter_count < REPORTERS_MAX)
		*ARENA_PUSH(arena, total->reporters, total->reporter_count) = reporter;
}

static struct error *add_report(struct summing *s, struct slice value)
{
	struct arena *arena = &s->op->arena;
	struct sender_report report;
	TRY(row_decode(s->op, &sender_report_row, value, &report));
	for (struct reader lines = reader_of(report.lines); lines.rest.len;) {
		struct report_line line;
		struct buf name = buf_in(arena);
		TRY(row_decode(s->op, &report_line_row, reader_slice(&lines), &line));
		buf_u8(&name, report.kind);
		buf_slice(&name, line.source);
		buf_slice(&name, line.detail);
		struct report_total *total = hash_map_find(&s->by_name, buf_as_slice(&name));
		if (!total) {
			total = ARENA_NEW(arena, struct report_total);
			*total = (struct report_total){report.kind, {line.source, line.detail}};
			*ARENA_PUSH(arena, s->totals, s->count) = total;
			hash_map_put(&s->by_name, buf_as_slice(&name), total);
		}
		total->line.passed += line.passed;
		total->line.failed += line.failed;
		add_reporter(arena, total, report.reporter);
	}
	return NULL;
}

static int compare_totals(const void *left, const void *right)
{
	const struct report_line *a = &((const struct report_total *)left)->line;
	const struct report_line *b = &((const struct report_total *)right)->line;
	if (a->failed != b->failed)
		return a->failed < b->failed ? 1 : -1;
	if (a->passed != b->passed)
		return a->passed < b->passed ? 1 : -1;
	return slice_compare(a->source, b->source);
}

struct error *reports_summarise(struct op *op, struct engine *engine, struct slice domain,
	unsigned days, struct report_summary *ret_summary)
{
	const struct uuid lowest = {0};
	struct engine_rows rows = {0};
	struct summing s = {op};
	struct error *err = NULL;
	TRY(engine_scan(engine, op, &sender_report_table, domain,
		key_of(&op->arena, today() - days, uuid_as_slice(&lowest)), SLICE_NONE,
		REPORTS_READ_MAX, true, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count && !err; i++) {
		err = add_report(&s, rows.rows[i].value);
		if (engine_skip_damaged(op, &sender_report_table, err))
			err = NULL;
	}
	hash_map_done(&s.by_name);
	TRY(err);
	struct report_total *totals = ARENA_ARRAY(&op->arena, struct report_total, s.count + 1);
	for (size_t i = 0; i < s.count; i++)
		totals[i] = *s.totals[i];
	qsort(totals, s.count, sizeof(*totals), compare_totals);
	*ret_summary = (struct report_summary){rows.count, totals, s.count};
	return NULL;
}
