/* Decodes any bytes as a user's scripts, and uses them as the text of an out-of-office reply. */

#include <assert.h>

#include "users/scripts/out_of_office.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct slice input = slice_of(bytes, size);
	struct script_set set, again;
	if (!script_set_decode(&op, input, &set)) {
		const struct error *err =
			script_set_decode(&op, script_set_encode(&op.arena, &set), &again);
		assert(!err && again.count == set.count);
	}
	/* No text can break out of its Sieve string, so only the checks of the texts themselves can
	 * fail. */
	const struct out_of_office away = {.subject = slice_range(input, 0, 20),
		.text = input,
		.html = size % 2 ? input : SLICE_NONE};
	const struct error *err = out_of_office_check(&op, &away);
	assert(!err || strncmp(err->message, "the ", 4) == 0);
	return 0;
}
