/* Linked into every unit test. HOLDFAST_TEST_CASE selects cases by name, with * and ? as wildcards:
 * the cmocka of Debian 12 has no option or variable for that. */

#include "testing/test.h"

__attribute__((constructor)) static void select_cases(void)
{
	const char *pattern = getenv("HOLDFAST_TEST_CASE");
	if (pattern && *pattern)
		cmocka_set_test_filter(pattern);
}
