#pragma once

/* Formats times for people and for protocols. Mail dates are in format/date.h. Thread-safe. */

#include <time.h>

#include "base/arena.h"

/* The attribute lets the compiler check each caller's format, but GCC warns here nevertheless. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"

/* Formats seconds since 1970 with strftime(), in UTC. The result is empty if the year is out of
 * range, or if the text would exceed 63 bytes. */
__attribute__((format(strftime, 2, 0))) static inline const char *time_text_utc(
	struct arena *arena, const char *format, int64_t seconds)
{
	struct tm parts;
	char text[64];
	const bool is_valid = gmtime_r(&(time_t){seconds}, &parts);
	return arena_cstr(
		arena, slice_of(text, is_valid ? strftime(text, sizeof(text), format, &parts) : 0));
}

#pragma GCC diagnostic pop
