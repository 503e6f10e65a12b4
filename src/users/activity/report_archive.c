/* Unpacks a report, and chooses its parser. */

#include <archive.h>
#include <stdlib.h>
#define ZLIB_CONST
#include <zlib.h>

#include "users/activity/recorder.h"
#include "users/activity/report.h"

#define PIECE KIB(16)
#define SOURCE_MAX 100
#define DETAIL_MAX 200
/* Counts are limited to this value, so that their sums cannot overflow. */
#define COUNT_MAX UINT64_C(1000000000)

/* Only these two zip methods are accepted, because the others let the file choose how much memory
 * unpacking takes. */
static bool is_stored_or_deflated(struct archive *archive)
{
	const char *format = archive_format_name(archive);
	return strstr(format, "(deflation)") || strstr(format, "(uncompressed)");
}

/* This function and gunzip() stop soon after REPORT_BYTES_MAX, and return whether they have reached
 * the end of the file. */
static bool unzip_first_file(struct slice bytes, struct buf *out)
{
	struct archive *archive = archive_read_new();
	struct archive_entry *entry;
	la_ssize_t len = -1;
	if (archive_read_support_format_zip(archive) == ARCHIVE_OK &&
		archive_read_open_memory(archive, bytes.ptr, bytes.len) == ARCHIVE_OK &&
		archive_read_next_header(archive, &entry) >= ARCHIVE_WARN &&
		is_stored_or_deflated(archive))
		while (out->len <= REPORT_BYTES_MAX &&
			(len = archive_read_data(archive, buf_reserve(out, PIECE), PIECE)) > 0)
			out->len += (size_t)len;
	archive_read_free(archive);
	return len == 0;
}

/* zlib is called directly because libarchive would also unpack gzip within gzip, which can run for
 * hours without any output. */
static bool gunzip(struct slice bytes, struct buf *out)
{
	z_stream stream = {.next_in = (const Bytef *)bytes.ptr, .avail_in = (uInt)bytes.len};
	int status = inflateInit2(&stream, MAX_WBITS + 16);
	while (status == Z_OK && out->len <= REPORT_BYTES_MAX) {
		stream.next_out = (Bytef *)buf_reserve(out, PIECE);
		stream.avail_out = PIECE;
		status = inflate(&stream, Z_NO_FLUSH);
		out->len += PIECE - stream.avail_out;
	}
	inflateEnd(&stream);
	return status == Z_STREAM_END;
}

static struct error *unpack(struct op *op, struct slice *inout_bytes)
{
	bool is_zip = slice_starts_with(*inout_bytes, SLICE("PK"));
	if (!is_zip && !slice_starts_with(*inout_bytes, SLICE("\x1f\x8b")))
		return NULL;
	struct buf out = buf_in(&op->arena);
	bool is_whole = (is_zip ? unzip_first_file : gunzip)(*inout_bytes, &out);
	if (out.len > REPORT_BYTES_MAX)
		return op_fail(op, ERR_INVALID, "it unpacks to more than 4 MiB");
	if (!is_whole)
		return op_fail(op, ERR_INVALID, "its archive is damaged, or of an unusual kind");
	*inout_bytes = buf_as_slice(&out);
	return NULL;
}

static int compare_names(const void *left, const void *right)
{
	const struct report_line *a = left, *b = right;
	int order = slice_compare(a->source, b->source);
	return order ? order : slice_compare(a->detail, b->detail);
}

static int compare_sizes(const void *left, const void *right)
{
	const struct report_line *a = left, *b = right;
	if (a->passed + a->failed == b->passed + b->failed)
		return compare_names(a, b);
	return a->passed + a->failed < b->passed + b->failed ? 1 : -1;
}

static void add_counts(struct report_line *sum, const struct report_line *line)
{
	sum->passed += line->passed;
	sum->failed += line->failed;
}

static void keep_largest_lines(struct report *report)
{
	struct report_line *lines = report->lines;
	size_t count = 1;
	if (!report->line_count)
		return;
	qsort(lines, report->line_count, sizeof(*lines), compare_names);
	for (size_t i = 1; i < report->line_count; i++)
		if (compare_names(&lines[count - 1], &lines[i]) == 0)
			add_counts(&lines[count - 1], &lines[i]);
		else
			lines[count++] = lines[i];
	qsort(lines, count, sizeof(*lines), compare_sizes);
	report->line_count = MIN_OF(count, (size_t)REPORT_LINES_MAX);
	if (count <= REPORT_LINES_MAX)
		return;
	struct report_line others = {SLICE("others")};
	for (size_t i = REPORT_LINES_MAX - 1; i < count; i++)
		add_counts(&others, &lines[i]);
	lines[REPORT_LINES_MAX - 1] = others;
}

struct error *report_parse(struct op *op, struct slice bytes, struct report *ret_report)
{
	if (bytes.len > REPORT_BYTES_MAX)
		return op_fail(op, ERR_INVALID, "it has more than 4 MiB");
	TRY(unpack(op, &bytes));
	if (slice_starts_with(bytes, SLICE("\xef\xbb\xbf")))
		bytes = slice_from(bytes, 3);
	/* Some reporters put a line break before the XML declaration. */
	while (bytes.len && strchr(" \t\r\n", AT(bytes, 0)) && AT(bytes, 0))
		bytes = slice_from(bytes, 1);
	*ret_report = (struct report){0};
	TRY(slice_starts_with(bytes, SLICE("{")) ? report_parse_tls(op, bytes, ret_report)
						 : report_parse_dmarc(op, bytes, ret_report));
	if (!ret_report->domain.len || !ret_report->begin_s)
		return op_fail(op, ERR_INVALID, "it names no domain or no period");
	ret_report->reporter = recorder_text(&op->arena, ret_report->reporter, SOURCE_MAX);
	keep_largest_lines(ret_report);
	return NULL;
}

void report_add_line(struct arena *arena, struct report *report, struct report_line line)
{
	line.source = recorder_text(arena, line.source, SOURCE_MAX);
	line.detail = recorder_text(arena, line.detail, DETAIL_MAX);
	line.passed = MIN_OF(line.passed, COUNT_MAX);
	line.failed = MIN_OF(line.failed, COUNT_MAX);
	*ARENA_PUSH(arena, report->lines, report->line_count) = line;
}
