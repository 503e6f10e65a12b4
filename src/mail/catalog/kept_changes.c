/* Keeps lists of changes while clients read them in pages. What differs between two MODSEQs does
 * not depend on later commits, so a list stays right. */

#include "base/memory.h"
#include "mail/catalog/catalog_private.h"

static size_t index_of(const struct catalog *catalog, uint64_t since, uint64_t until)
{
	const struct catalog_contents *contents = &catalog->contents;
	size_t at = 0;
	while (at < contents->kept_count &&
		(contents->kept[at].since != since || contents->kept[at].until != until))
		at++;
	return at;
}

static void forget_at(struct catalog_contents *contents, size_t at)
{
	arena_done(&contents->kept[at].arena);
	contents->kept_count--;
	memmove(contents->kept + at, contents->kept + at + 1,
		(contents->kept_count - at) * sizeof(*contents->kept));
}

static void copy_list(struct arena *arena, struct change_list *list)
{
	struct change *items = ARENA_ARRAY(arena, struct change, list->count + 1);
	for (size_t i = 0; i < list->count; i++)
		items[i] = list->items[i];
	list->items = items;
}

void catalog_keep_changes(struct catalog *catalog, uint64_t since, uint64_t until,
	const struct catalog_changes *changes)
{
	struct catalog_contents *contents = &catalog->contents;
	if (catalog_kept_changes(catalog, since, until))
		return;
	if (contents->kept_count == KEPT_CHANGES_MAX)
		forget_at(contents, 0);
	struct kept_changes *kept = &contents->kept[contents->kept_count++];
	*kept = (struct kept_changes){.since = since, .until = until, .changes = *changes};
	arena_init(&kept->arena);
	copy_list(&kept->arena, &kept->changes.messages);
	copy_list(&kept->arena, &kept->changes.threads);
	copy_list(&kept->arena, &kept->changes.folders);
	copy_list(&kept->arena, &kept->changes.affected_threads);
	kept->changes.subscriptions =
		ARENA_ARRAY(&kept->arena, struct slice, changes->subscription_count + 1);
	for (size_t i = 0; i < changes->subscription_count; i++)
		kept->changes.subscriptions[i] = arena_dup(&kept->arena, changes->subscriptions[i]);
}

void catalog_forget_changes(struct catalog *catalog, uint64_t since, uint64_t until)
{
	const size_t at = index_of(catalog, since, until);
	if (at < catalog->contents.kept_count)
		forget_at(&catalog->contents, at);
}

const struct catalog_changes *catalog_kept_changes(
	const struct catalog *catalog, uint64_t since, uint64_t until)
{
	const size_t at = index_of(catalog, since, until);
	return at < catalog->contents.kept_count ? &catalog->contents.kept[at].changes : NULL;
}

size_t kept_changes_bytes(const struct catalog_contents *contents)
{
	size_t bytes = 0;
	for (size_t i = 0; i < contents->kept_count; i++)
		bytes += arena_size(&contents->kept[i].arena);
	return bytes;
}

void kept_changes_done(struct catalog_contents *contents)
{
	while (contents->kept_count)
		forget_at(contents, 0);
}
