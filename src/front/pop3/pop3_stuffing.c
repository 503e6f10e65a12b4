#include "front/pop3/pop3_stuffing.h"

/* Counts a finished line for TOP. False: the limit is reached. */
static bool line_ended(struct pop3_stuffing *stuffing, bool was_empty)
{
	if (!stuffing->is_limited)
		return true;
	if (!stuffing->is_in_body)
		stuffing->is_in_body = was_empty;
	else
		stuffing->lines_left--;
	return !stuffing->is_in_body || stuffing->lines_left > 0;
}

/* A bare LF becomes CRLF. Otherwise a client that splits lines only at CRLF would not remove a
 * stuffed dot that follows the LF. */
static void write_run(struct pop3_stuffing *stuffing, struct buf *out, struct slice run)
{
	bool is_line = AT(run, run.len - 1) == '\n';
	bool has_cr = run.len > 1 ? AT(run, run.len - 2) == '\r' : stuffing->had_cr;
	bool is_lone = is_line && !has_cr;
	buf_append(out, slice_range(run, 0, run.len - is_lone));
	if (is_lone)
		buf_append(out, SLICE("\r\n"));
	stuffing->ends_in_crlf = is_line;
	stuffing->had_cr = AT(run, run.len - 1) == '\r';
}

/* Does `run` complete a line that has only its line end? */
static bool is_empty_line(const struct pop3_stuffing *stuffing, struct slice run)
{
	if (stuffing->line == LINE_CR)
		return slice_equal(run, SLICE("\n"));
	return stuffing->line == LINE_EMPTY &&
	       (slice_equal(run, SLICE("\n")) || slice_equal(run, SLICE("\r\n")));
}

bool pop3_stuff(struct pop3_stuffing *stuffing, struct buf *out, struct slice piece)
{
	while (piece.len) {
		size_t end = slice_find_char(piece, '\n');
		bool is_line = end < piece.len;
		struct slice run = slice_range(piece, 0, end + is_line);
		piece = slice_from(piece, run.len);
		if (stuffing->line == LINE_EMPTY && AT(run, 0) == '.')
			buf_append_char(out, '.');
		bool was_empty = is_empty_line(stuffing, run);
		write_run(stuffing, out, run);
		bool is_lone_cr = stuffing->line == LINE_EMPTY && slice_equal(run, SLICE("\r"));
		stuffing->line = is_line ? LINE_EMPTY : is_lone_cr ? LINE_CR : LINE_TEXT;
		if (is_line && !line_ended(stuffing, was_empty))
			return false;
	}
	return true;
}

void pop3_stuff_end(struct pop3_stuffing *stuffing, struct buf *out)
{
	if (!stuffing->ends_in_crlf)
		buf_append(out, SLICE("\r\n"));
	buf_append(out, SLICE(".\r\n"));
}
