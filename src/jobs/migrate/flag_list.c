#include "jobs/migrate/flag_list.h"

#include "format/text/utf7.h"
#include "mail/model/flags.h"

bool flag_list_next(struct slice *rest, struct slice *ret_name)
{
	while (slice_split(rest, ' ', ret_name))
		if (ret_name->len)
			return true;
	return false;
}

bool flag_list_has(struct slice list, struct slice name)
{
	struct slice item;
	while (flag_list_next(&list, &item))
		if (slice_equal_nocase(item, name))
			return true;
	return false;
}

static bool has_all(struct slice list, struct slice wanted)
{
	struct slice name;
	while (flag_list_next(&wanted, &name))
		if (!flag_list_has(list, name))
			return false;
	return true;
}

bool flag_list_equal(struct slice a, struct slice b)
{
	return has_all(a, b) && has_all(b, a);
}

void flag_list_add(struct buf *list, struct slice name)
{
	if (!name.len || flag_list_has(buf_as_slice(list), name))
		return;
	if (list->len)
		buf_append_char(list, ' ');
	buf_append(list, name);
}

void flag_list_add_label(struct arena *arena, struct buf *list, struct slice label)
{
	struct buf name = buf_in(arena);
	if (keyword_is_valid(label))
		buf_append(&name, label);
	else
		utf7_print(&name, label);
	name.len = MIN_OF(name.len, KEYWORD_LENGTH_MAX);
	for (size_t i = 0; i < name.len; i++)
		if (!keyword_is_valid(slice_of(SPAN(name, i, 1), 1)))
			AT(name, i) = '_';
	flag_list_add(list, buf_as_slice(&name));
}

struct slice flag_list_without(struct arena *arena, struct slice list, struct slice other)
{
	struct buf left = buf_in(arena);
	struct slice name;
	while (flag_list_next(&list, &name))
		if (!flag_list_has(other, name))
			flag_list_add(&left, name);
	return buf_as_slice(&left);
}
