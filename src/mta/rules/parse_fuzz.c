/* Parses arbitrary rules files. An error must name a line. */

#include <assert.h>

#include "mta/rules/rule.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const char *routes[] = {"default"};
	const struct rule_environment environment = {true, routes, ARRAY_SIZE(routes)};
	struct rule_set *set = NULL;
	struct error *err = rule_set_parse(&op, slice_of(bytes, size), &environment, &set);
	assert(!err || (err->kind == ERR_INVALID && strncmp(err->message, "line ", 5) == 0));
	rule_set_release(set);
	return 0;
}
