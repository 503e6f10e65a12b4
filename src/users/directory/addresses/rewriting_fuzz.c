/* Fuzzes the encoding of targets and SRS. */

#include <assert.h>

#include "storage/blob/blob.h"
#include "storage/consistency/ledger.h"
#include "users/directory/accounts.h"
#include "users/directory/addresses/srs.h"
#include "users/directory/addresses/targets.h"
#include "mail/store/store.h"
#include "testing/engine_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static struct accounts *open_directory(struct op *op)
{
	struct engine *engine = memory_engine_new(true);
	struct ledger *ledger;
	struct error *err = ledger_open(op, NULL, &ledger);
	assert(!err);
	struct accounts *accounts =
		accounts_new(mail_store_new(engine, ledger, blob_engine_new(engine)));
	err = domain_create(op, accounts, SLICE("example.org"));
	assert(!err);
	return accounts;
}

static bool is_one_line(struct slice text)
{
	return slice_find_char(text, '\r') == text.len && slice_find_char(text, '\n') == text.len;
}

/* No stored target, and no address that SRS makes or returns, may contain a line break that would
 * end an SMTP command. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	static struct accounts *accounts;
	AUTO_OP(op, "fuzz");
	struct slice input = slice_of(bytes, size), result;
	sending_is_enabled = true;
	if (!accounts)
		accounts = open_directory(&op);
	if (!target_encode(&op, accounts, input, &result))
		assert(is_one_line(result));
	struct slice address =
		join_texts(&op, SLICE("SRS"), join_texts(&op, input, SLICE("@example.org")));
	if (!srs_reverse(&op, accounts, address, &result))
		assert(is_one_line(result));
	if (!is_one_line(input) ||
		srs_forward(&op, accounts, input, SLICE("example.org"), &address))
		return 0;
	if (!slice_equal(address, input) && !srs_reverse(&op, accounts, address, &result))
		assert(is_one_line(result));
	return 0;
}
