/* Runs arbitrary bytes as a whole IMAP session. */

#include "testing/session_world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	session_world_run(FUZZED_IMAP, slice_of(data, size));
	return 0;
}
