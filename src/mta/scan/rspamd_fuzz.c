/* Fuzzes the use of rspamd's response: no response may change the body or end the header early. */

#include <stdlib.h>

#include "mta/scan/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct scan_request request = {
		.content = SLICE("Subject: a\r\nX-Spam: a\r\nX-Spam: b\r\n\r\nbody\r\n")};
	struct scan scan = {.op = &op, .request = &request, .filter = &scan_config.rspamd};
	scan_config.virus_symbols = "CLAM_VIRUS";
	scan_config.reports_blocked_resolver = true;
	draft_init(&scan.draft, &op.arena, request.content);
	struct error *err = rspamd_apply(&scan, slice_of(data, size));
	struct slice content = draft_content(&scan.draft), reply = scan.verdict.reply;
	if ((err && scan.draft.is_changed) || slice_find_char(reply, '\n') != reply.len ||
		!slice_equal(slice_from(content, header_length(content)), SLICE("body\r\n")))
		abort();
	return 0;
}
