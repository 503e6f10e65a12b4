/* Reads any bytes as a calendar, and as the output of the child that parses one. */

#include <assert.h>

#include "events/consumer/calendar.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct calendar_part part;
	struct slice fields;
	(void)calendar_fields_decode(&op.arena, slice_of(bytes, size), &part);
	if (!calendar_parse(&op, slice_of(bytes, size), &fields))
		assert(calendar_fields_decode(&op.arena, fields, &part));
	return 0;
}
