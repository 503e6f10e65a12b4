#include "base/log.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/crash.h"
#include "base/escape.h"

static _Atomic int threshold = LOG_LEVEL_INFO;
static _Atomic bool as_json;
static _Atomic uint64_t errors;

static const char *const level_names[] = {
	[LOG_LEVEL_DEBUG] = "debug",
	[LOG_LEVEL_INFO] = "info",
	[LOG_LEVEL_WARNING] = "warning",
	[LOG_LEVEL_ERROR] = "error",
};

void log_set_level(enum log_level level)
{
	threshold = level;
}

void log_set_json(bool json)
{
	as_json = json;
	crash_report_set_json(json);
}

bool log_is_on(enum log_level level)
{
	return (int)level >= threshold;
}

uint64_t log_error_count(void)
{
	return errors;
}

static void append_quoted(struct buf *line, struct slice text)
{
	buf_append_char(line, '"');
	escape_text(line, text, "\"\\");
	buf_append_char(line, '"');
}

static bool is_plain(struct slice text)
{
	if (!text.len)
		return false;
	for (size_t i = 0; i < text.len; i++) {
		unsigned char c = (unsigned char)AT(text, i);
		if (c <= 0x20 || c >= 0x7f || c == '"' || c == '=' || c == '\\')
			return false;
	}
	return true;
}

static void append_time(struct buf *line)
{
	uint64_t now_us = clock_realtime_us();
	time_t seconds = (time_t)(now_us / US_PER_S);
	struct tm when;
	gmtime_r(&seconds, &when);
	char text[32];
	size_t len = strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &when);
	buf_append(line, slice_of(text, len));
	buf_printf(line, ".%03uZ", (unsigned)(now_us / 1000 % 1000));
}

static void append_field(struct buf *line, bool json, struct log_field field)
{
	buf_append(line, json ? SLICE(",\"") : SLICE(" "));
	buf_append(line, slice_from_cstr(field.name));
	buf_append(line, json ? SLICE("\":") : SLICE("="));
	if (field.type == LOG_FIELD_U64)
		buf_decimal(line, field.number);
	else if (json || !is_plain(field.text))
		append_quoted(line, field.text);
	else
		buf_append(line, field.text);
}

static bool is_journal;

/* Detects whether standard error is the systemd journal. A child process inherits JOURNAL_STREAM
 * even if its output is redirected, so the variable is compared with the actual stream. */
static void find_journal(void)
{
	const char *named = getenv("JOURNAL_STREAM");
	struct stat stream;
	char own[48];
	if (!named || fstat(STDERR_FILENO, &stream) != 0)
		return;
	(void)snprintf(own, sizeof(own), "%llu:%llu", (unsigned long long)stream.st_dev,
		(unsigned long long)stream.st_ino);
	is_journal = strcmp(named, own) == 0;
}

/* systemd takes this prefix off, and stores it as the line's priority. */
static void append_priority(struct buf *line, enum log_level level)
{
	static const int priorities[] = {[LOG_LEVEL_DEBUG] = LOG_DEBUG,
		[LOG_LEVEL_INFO] = LOG_INFO,
		[LOG_LEVEL_WARNING] = LOG_WARNING,
		[LOG_LEVEL_ERROR] = LOG_ERR};
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, find_journal);
	if (is_journal)
		buf_printf(line, "<%d>", priorities[level]);
}

void log_event(enum log_level level, struct op *op, const char *event,
	const struct log_field *fields, size_t count)
{
	if (!log_is_on(level))
		return;
	if (level == LOG_LEVEL_ERROR)
		errors++;
	bool json = as_json;
	struct buf line = buf_heap();
	append_priority(&line, level);
	if (json)
		buf_append(&line, SLICE("{\"time\":\""));
	append_time(&line);
	if (json)
		buf_printf(
			&line, "\",\"level\":\"%s\",\"event\":\"%s\"", level_names[level], event);
	else
		buf_printf(&line, " %-7s %s", level_names[level], event);
	for (size_t i = 0; i < count; i++)
		append_field(&line, json, fields[i]);
	if (op) {
		char id[UUID_TEXT_LENGTH + 1];
		uuid_format(&op->id, id);
		append_field(&line, json, FIELD_TEXT("doing", op->name));
		append_field(&line, json, FIELD_TEXT("op", id));
	}
	buf_append(&line, json ? SLICE("}\n") : SLICE("\n"));
	/* One write per line keeps the threads' lines from mixing. If the write fails, the line is
	 * lost. */
	ssize_t written = write(STDERR_FILENO, line.ptr, line.len);
	(void)written;
	buf_done(&line);
}
