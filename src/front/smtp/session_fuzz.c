/* Runs arbitrary bytes as a whole session, including intake. The first byte chooses the port: '0'
 * is SMTP, '1' submission and '2' LMTP. */

#include "testing/session_world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size)
		session_world_run(FUZZED_SMTP + data[0] % 3, slice_of(data + 1, size - 1));
	return 0;
}
