#include "wire/remote/parse.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice text = slice_of(data, size), uidl;
	struct remote_address address;
	struct sieve_line line;
	uint32_t number;
	if (remote_url_parse(text, &address) && (!address.port || !address.host.len))
		__builtin_trap();
	if (pop3_uidl_parse(text, &number, &uidl) && slice_find_char(uidl, '\n') < uidl.len)
		__builtin_trap();
	if (sieve_line_parse(&op.arena, text, &line) && line.string.len > size)
		__builtin_trap();
	return 0;
}
