/* Runs arbitrary bytes as a whole POP3 session. */

#include "testing/session_world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	session_world_run(FUZZED_POP3, slice_of(data, size));
	return 0;
}
