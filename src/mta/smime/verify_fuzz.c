/* Verifies arbitrary messages, and arbitrary bytes as a signature, without the child process. The
 * input is also the file of trusted certificates, so that a seed can reach every result. */

#include <assert.h>

#include "mta/smime/internal.h"

/* The seeds' certificates are valid at this time. */
#define NOW_S 2000000000

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct slice input = slice_of(bytes, size);
	struct signed_message message;
	if (signed_message_find(&op.arena, input, &message).result != SMIME_UNCHECKED)
		message = (struct signed_message){.signature = input};
	struct smime_verdict verdict = cms_check(&op.arena, &message, input, NOW_S);
	assert(verdict.detail.len <= SMIME_DETAIL_MAX);
	assert(verdict.result != SMIME_PASS || message.author.len);
	return 0;
}
