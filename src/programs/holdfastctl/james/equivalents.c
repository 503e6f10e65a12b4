/* Reads equivalents.tsv: how each of James's classes is done here. */

#include "programs/holdfastctl/james/convert.h"

extern const char james_equivalents[];

bool equivalent_next(struct slice *rest, struct equivalent *ret_row)
{
	struct slice line;
	if (!rest->ptr)
		*rest = slice_from_cstr(james_equivalents);
	const size_t end = slice_find_char(*rest, '\n');
	line = slice_range(*rest, 0, end);
	*rest = slice_from(*rest, end + 1);
	*ret_row = (struct equivalent){0};
	struct slice *fields[] = {
		&ret_row->section, &ret_row->names, &ret_row->holdfast, &ret_row->missing};
	for (size_t i = 0; i < ARRAY_SIZE(fields) && slice_split(&line, '\t', fields[i]); i++)
		;
	return end > 0;
}

/* Keeps only the text of Markdown's links. */
static const char *without_links(struct draft *d, struct slice text)
{
	struct buf out = buf_in(&d->op->arena);
	for (size_t i = 0; i < text.len; i++) {
		if (AT(text, i) == ']')
			i += slice_find_char(slice_from(text, i), ')');
		else if (AT(text, i) != '[')
			buf_append_char(&out, AT(text, i));
	}
	return arena_cstr(&d->op->arena, buf_as_slice(&out));
}

const char *equivalent_hint(struct draft *d, const char *class)
{
	struct slice rest = SLICE_NONE, name;
	struct equivalent row;
	while (equivalent_next(&rest, &row))
		while (slice_split(&row.names, ',', &name))
			if (slice_equal_nocase(slice_trim(name), slice_from_cstr(class)))
				return slice_equal(row.section, SLICE("none"))
					       ? ". It has no equivalent."
					       : draft_text(d, ". See: %s",
							 without_links(d, row.holdfast));
	return "";
}
