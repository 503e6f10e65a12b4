/* Runs arbitrary bytes as a whole ManageSieve session. */

#include "testing/session_world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	session_world_run(FUZZED_MANAGESIEVE, slice_of(data, size));
	return 0;
}
