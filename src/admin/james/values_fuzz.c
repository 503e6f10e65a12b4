/* Fuzzes the readers of James's names, times, limits, vault queries and regex mappings. */

#include <assert.h>

#include "admin/james/regex_mapping.h"
#include "format/james_names.h"
#include "admin/james/values.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice text = slice_of(bytes, size);
	struct james_vault_query query;
	uint64_t number;
	struct slice swapped = james_swap_separators(&op.arena, text);
	assert(slice_equal(text, james_swap_separators(&op.arena, swapped)));
	struct slice name = james_repository_name(&op.arena, text);
	assert(slice_find_char(name, '/') == name.len);
	json_decref(james_addresses(text));
	if (!james_parse_time(&op, text, &number))
		json_decref(james_time_json(number));
	struct james_pattern pattern;
	if (!james_parse_regex_mapping(&op, SLICE("*@example.org"), text, &pattern))
		assert(pattern.pattern.len < text.len);
	json_t *json = json_loadb(text.ptr, text.len, JSON_DECODE_ANY, NULL);
	if (!james_parse_limit(&op, json, true, &number))
		assert(number <= INT64_MAX);
	if (!james_parse_vault_query(&op, json, &query))
		assert(!query.terms.len || slice_ends_with(query.terms, SLICE("\n")));
	json_decref(json);
	return 0;
}
