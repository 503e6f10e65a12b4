#include "mail/store/folders/special_use.h"

#include "mail/store/mailbox.h"

const struct special_use_name special_use_names[SPECIAL_USE_COUNT] = {
	{SPECIAL_ALL, SLICE_INIT("\\All")},
	{SPECIAL_ARCHIVE, SLICE_INIT("\\Archive")},
	{SPECIAL_DRAFTS, SLICE_INIT("\\Drafts")},
	{SPECIAL_FLAGGED, SLICE_INIT("\\Flagged")},
	{SPECIAL_IMPORTANT, SLICE_INIT("\\Important")},
	{SPECIAL_JUNK, SLICE_INIT("\\Junk")},
	{SPECIAL_MEMOS, SLICE_INIT("\\Memos")},
	{SPECIAL_SCHEDULED, SLICE_INIT("\\Scheduled")},
	{SPECIAL_SENT, SLICE_INIT("\\Sent")},
	{SPECIAL_SNOOZED, SLICE_INIT("\\Snoozed")},
	{SPECIAL_TRASH, SLICE_INIT("\\Trash")},
};

/* No mailbox here shows all messages (RFC 6154 2), so a client cannot assign \All. */
uint32_t special_use_find(struct slice name)
{
	for (size_t i = 0; i < SPECIAL_USE_COUNT; i++)
		if (special_use_names[i].use != SPECIAL_ALL &&
			slice_equal_nocase(name, slice_from(special_use_names[i].name, 1)))
			return special_use_names[i].use;
	return 0;
}

struct slice special_use_text(struct arena *arena, uint32_t use)
{
	struct buf text = buf_in(arena);
	for (size_t i = 0; i < SPECIAL_USE_COUNT; i++)
		if (use & special_use_names[i].use)
			buf_printf(&text, "%s" SLICE_FMT, text.len ? " " : "",
				SLICE_ARG(special_use_names[i].name));
	return buf_as_slice(&text);
}
