/* Converts arbitrary XML as each of James's files. The rules of a draft must always load. */

#include <assert.h>

#include "mta/rules/rule.h"
#include "programs/holdfastctl/james/convert.h"
#include "programs/holdfastctl/james/properties.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* The files are the children of the root. */
static struct element *child_named(void *root, const char *name)
{
	return element_child(root, name);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct element *root = NULL;
	struct draft d = {&op, "/nonexistent", "/draft"};
	properties_parse(&op.arena, "fuzz.properties", slice_of(bytes, size));
	if (xml_tree_parse(&op, "fuzz.xml", slice_of(bytes, size), &root) ||
		!child_named(root, "mailetcontainer") || james_convert(&d, child_named, root))
		return 0;
	const char **routes = ARENA_ARRAY(&op.arena, const char *, 1000);
	for (size_t i = 0; i < 1000; i++)
		routes[i] = draft_text(&d, "james-%zu", i + 1);
	const struct rule_environment environment = {true, routes, 1000};
	for (size_t i = 0; i < d.file_count; i++) {
		assert(!strstr(d.files[i].name, "/."));
		if (strcmp(d.files[i].name, "rules.yaml") != 0)
			continue;
		struct rule_set *set = NULL;
		assert(!rule_set_parse(&op, slice_from_cstr(d.files[i].value), &environment, &set));
		rule_set_release(set);
	}
	return 0;
}
