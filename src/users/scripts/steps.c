/* Translates the folders and flags of Sieve's store actions. */

#include "users/scripts/steps.h"

#include "users/scripts/settings.h"
#include "format/text/charset.h"
#include "mail/store/folders/special_use.h"
#include "mail/store/folders/namespaces.h"

struct slice sieve_store_path(struct arena *arena, const struct sieve_action *action)
{
	struct slice path;
	if (!utf8_to_nfc(arena, action->folder, &path))
		return SLICE("/");
	path = name_to_path(arena, path);
	path.len -= path.len > 1 && slice_ends_with(path, SLICE("/"));
	struct slice top = slice_range(path, 0, slice_find_char(path, '/'));
	if (!slice_equal_nocase(top, SLICE("INBOX")))
		return path;
	return slice_printf(arena, "INBOX" SLICE_FMT, SLICE_ARG(slice_from(path, top.len)));
}

bool sieve_store_folder_step(
	struct arena *arena, const struct sieve_action *action, struct mail_step *ret_step)
{
	if (!action->folder.len || !(action->creates || sieve_config.creates_folders))
		return false;
	*ret_step = (struct mail_step){.kind = MAIL_ENSURE_FOLDER,
		.path = sieve_store_path(arena, action),
		.special_use = special_use_find(slice_from(action->special_use, 1))};
	return true;
}

void sieve_store_flags(
	struct arena *arena, const struct sieve_action *action, struct append_request *request)
{
	struct slice *keywords = ARENA_ARRAY(arena, struct slice, action->flag_count + 1);
	request->flags = 0;
	request->keywords = keywords;
	request->keyword_count = 0;
	for (size_t i = 0; i < action->flag_count; i++) {
		uint16_t flag = message_flag_named(action->flags[i]);
		request->flags |= flag;
		if (!flag && keyword_is_valid(action->flags[i]))
			keywords[request->keyword_count++] = action->flags[i];
	}
}
