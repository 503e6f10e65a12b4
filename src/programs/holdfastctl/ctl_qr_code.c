/* Implements holdfastctl/ctl_qr_code.h. One character shows two modules, one above the other. */

#include "programs/holdfastctl/ctl_qr_code.h"

#include <stdio.h>

#include "programs/holdfastctl/ctl_table.h"

#define MARGIN 4
#define BLACK_ON_WHITE "\033[30;107m"
#define USUAL_COLOURS "\033[0m"

/* `x` and `y` include the margin. Within the margin the unsigned subtraction wraps around, so the
 * module counts as light. */
static bool is_dark(const json_t *rows, size_t x, size_t y)
{
	const json_t *row = json_array_get(rows, y - MARGIN);
	return x - MARGIN < json_string_length(row) && json_string_value(row)[x - MARGIN] == '1';
}

void ctl_print_with_qr_code(json_t *answer)
{
	static const char *const blocks[2][2] = {{" ", "\u2584"}, {"\u2580", "\u2588"}};
	const json_t *rows = json_object_get(answer, "qr_code");
	size_t size = json_array_size(rows) + MARGIN + MARGIN;
	for (size_t y = 0; y < size; y += 2) {
		fputs(BLACK_ON_WHITE, stdout);
		for (size_t x = 0; x < size; x++)
			fputs(blocks[is_dark(rows, x, y)][is_dark(rows, x, y + 1)], stdout);
		puts(USUAL_COLOURS);
	}
	json_object_del(answer, "qr_code");
	ctl_print_fields(answer);
}
