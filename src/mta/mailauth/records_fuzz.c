/* Parses arbitrary bytes as a DKIM key record, a DMARC record and a sealer's results. */

#include <assert.h>

#include "mta/mailauth/dmarc_record.h"
#include "mta/mailauth/key_record.h"
#include "mta/mailauth/results_parse.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice text = slice_of(data, size);
	struct key_record key;
	if (!key_record_parse(&op.arena, text, &key)) {
		const uint8_t digest[SHA256_SIZE] = {0};
		dkim_digest_verify(key.key, digest, text);
		EVP_PKEY_free(key.key);
	}
	struct dmarc_record dmarc;
	if (dmarc_record_parse(text, &dmarc))
		assert(dmarc.has_policy || dmarc.own == DMARC_NONE);
	if (results_show_pass(&op, text, SLICE("a.test")))
		assert(slice_find_char(text, ';') < text.len);
	return 0;
}
