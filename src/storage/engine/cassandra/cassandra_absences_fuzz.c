/* Feeds arbitrary bytes to the parser of the file CASSANDRA_ABSENCES. */

#include <assert.h>

#include "storage/engine/cassandra/cassandra_absences.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct absences first, second;
	if (!absences_parse(&op.arena, slice_of(bytes, size), &first))
		return 0;
	const char *text = absences_format(&op.arena, &first);
	const bool is_valid = absences_parse(&op.arena, slice_from_cstr(text), &second);
	assert(is_valid && strcmp(text, absences_format(&op.arena, &second)) == 0);
	return 0;
}
