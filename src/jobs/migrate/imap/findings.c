/* Adds counts and findings to the report of an import, an export or a comparison. */

#include "jobs/migrate/imap/import_private.h"

/* Returns the UID to show for a source's UID. The comparison of an export shows our UID instead. */
static uint32_t shown_uid(const struct mailbox_work *work, uint32_t uid)
{
	for (size_t i = work->next; work->ours && i < work->uid_count; i++)
		if (work->uids[i] == uid)
			return work->ours[i];
	return uid;
}

void import_add_finding(
	struct op *op, struct import_report *report, const struct import_finding *finding)
{
	struct buf line = buf_in(&op->arena);
	if (report->list) {
		report->list(report->context, finding);
		return;
	}
	buf_append(&line, finding->folder);
	if (finding->uid)
		buf_printf(&line, " UID %u", finding->uid);
	if (line.len)
		buf_append(&line, SLICE(": "));
	buf_append(&line, finding->reason);
	report->tell(report->context, buf_as_slice(&line));
}

void import_report_dated(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, const struct source_message *message,
	const char *why)
{
	struct import_finding finding = {what, importing->work.from->name,
		shown_uid(&importing->work, message->uid), .reason = slice_from_cstr(why)};
	if (message->has_facts)
		(void)source_date(message, &finding.date_us);
	report->counts[what]++;
	import_add_finding(op, report, &finding);
}

void import_report_message(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, uint32_t uid, const char *why)
{
	import_report_dated(op, importing, report, what, &(struct source_message){.uid = uid}, why);
}

void import_report_several(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, size_t count, const char *why)
{
	report->counts[IMPORT_MESSAGES] += count;
	report->counts[what] += count;
	import_add_finding(op, report,
		&(struct import_finding){
			what, importing->work.from->name, .reason = slice_from_cstr(why)});
}

void import_note(struct op *op, struct import_report *report, enum import_count what,
	const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	char *line = arena_vprintf(&op->arena, format, arguments);
	va_end(arguments);
	for (char *at = line; *at; at++)
		if ((uint8_t)*at < ' ')
			*at = '?';
	report->counts[what]++;
	import_add_finding(
		op, report, &(struct import_finding){what, .reason = slice_from_cstr(line)});
}
