#include <assert.h>

#include "format/text/charset.h"
#include "format/user_sheet.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct user_sheet sheet;
	user_sheet_is_recognised(&op, slice_of(data, size));
	if (user_sheet_parse(&op, slice_of(data, size), &sheet))
		return 0;
	for (size_t i = 0; i < sheet.count; i++) {
		struct sheet_row row = sheet.rows[i];
		assert(!i || row.line > sheet.rows[i - 1].line);
		assert(row.err || (row.address.len && utf8_is_valid(row.address)));
		for (struct slice target; user_sheet_next_address(&row.targets, &target);)
			assert(utf8_is_valid(target));
		for (struct slice proxy; user_sheet_next_proxy(&row.proxies, &proxy);)
			assert(utf8_is_valid(proxy));
	}
	return 0;
}
