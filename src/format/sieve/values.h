#pragma once

/* The syntax of the values that a script passes to commands and tests. The compiler checks constant
 * strings with it, and the interpreter checks the others. Pure, any thread. */

#include "format/compose.h"
#include "format/sieve/program.h"
#include "format/text/charset.h"

/* NULL, or one line that says why the text is not a value of this kind. */
const char *value_problem(struct arena *arena, enum value_kind kind, struct slice text);

/* Exactly one "local@domain" or "Name <local@domain>". */
bool mailbox_parse(struct arena *arena, struct slice text, struct mailbox *ret_mailbox);

/* A "local@domain" that is safe in a header and in an SMTP command. */
bool address_is_valid(struct slice text);

/* "+0130" as minutes east of UTC. */
bool zone_parse(struct slice text, int32_t *ret_minutes);

enum date_part {
	PART_YEAR,
	PART_MONTH,
	PART_DAY,
	PART_DATE,
	PART_JULIAN,
	PART_HOUR,
	PART_MINUTE,
	PART_SECOND,
	PART_TIME,
	PART_ISO8601,
	PART_STD11,
	PART_ZONE,
	PART_WEEKDAY,
	PART_UNKNOWN,
};
enum date_part date_part_named(struct slice name);

/* For messages: in double quotes, shortened, and with control characters escaped. */
const char *shown(struct arena *arena, struct slice text);
