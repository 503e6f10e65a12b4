#pragma once

/* Unpacks and parses one DMARC aggregate report (RFC 7489 7.2) or TLS report (RFC 8460). Pure. The
 * results are in the operation's arena, and every error is ERR_INVALID. */

#include "storage/schema/activity.h"

#define REPORT_BYTES_MAX MIB(4)
#define REPORT_LINES_MAX 200

struct report {
	enum report_kind kind;
	struct slice reporter, id, domain;
	uint64_t begin_s;
	/* The lines are sorted, largest first. Lines beyond REPORT_LINES_MAX are added up in the
	 * last line, as "others". */
	struct report_line *lines;
	size_t line_count;
};

/* Parses an attachment: XML or JSON, either plain or as the first file of a gzip or zip archive. */
MUST_CHECK struct error *report_parse(struct op *op, struct slice bytes, struct report *ret_report);

/* These functions pass a report between processes. The decoder does not trust its input. */
struct slice report_encode(struct arena *arena, const struct report *report);
MUST_CHECK struct error *report_decode(
	struct op *op, struct slice bytes, struct report *ret_report);

/* The remaining functions are internal to the report parsers. */
MUST_CHECK struct error *report_parse_dmarc(struct op *op, struct slice xml, struct report *report);
MUST_CHECK struct error *report_parse_tls(struct op *op, struct slice json, struct report *report);
void report_add_line(struct arena *arena, struct report *report, struct report_line line);
