/* Looks up the account's folders by name (RFC 5490), id (RFC 9042) and special use (RFC 8579). */

#include "format/sieve/run.h"

#define FOLDER_COST 20

/* Loads the account's folders at the first call, and returns their number, or 0 if the run has
 * failed. */
static size_t load_folders(struct run *run)
{
	const struct sieve_host *host = run->input->host;
	if (!run->has_folders && !run->has_failed && host && host->folders)
		run_check_host(run,
			host->folders(run->op, host->context, &run->folders, &run->folder_count));
	run->has_folders = true;
	return run_spend(run, run->folder_count * FOLDER_COST) ? run->folder_count : 0;
}

/* INBOX is the same in any case, also as the first level of a path. */
struct slice folder_canonical(struct arena *arena, struct slice path)
{
	if (!slice_equal_nocase(slice_range(path, 0, slice_find_char(path, '/')), SLICE("INBOX")))
		return path;
	return slice_of(memcpy(arena_cstr(arena, path), "INBOX", strlen("INBOX")), path.len);
}

static const struct sieve_folder *folder_by_path(struct run *run, struct slice path)
{
	path = folder_canonical(&run->scratch, path);
	for (size_t i = 0, count = load_folders(run); i < count; i++)
		if (slice_equal(run->folders[i].path, path))
			return &run->folders[i];
	return NULL;
}

const struct sieve_folder *folder_by_id(struct run *run, struct slice id)
{
	for (size_t i = 0, count = load_folders(run); i < count && id.len; i++)
		if (slice_equal(run->folders[i].id, id))
			return &run->folders[i];
	return NULL;
}

const struct sieve_folder *folder_by_use(struct run *run, struct slice use)
{
	for (size_t i = 0, count = load_folders(run); i < count; i++)
		if (slice_has_word(run->folders[i].special_use, use))
			return &run->folders[i];
	return NULL;
}

static bool all_exist(struct run *run, const struct argument *list,
	const struct sieve_folder *(*find)(struct run *, struct slice))
{
	for (const struct string *one = list->strings; one; one = one->next)
		if (!find(run, run_expand(run, list, one)))
			return false;
	return true;
}

bool test_mailboxexists(struct run *run, const struct node *node)
{
	return all_exist(run, node->at[0], folder_by_path);
}

bool test_mailboxidexists(struct run *run, const struct node *node)
{
	return all_exist(run, node->at[0], folder_by_id);
}

bool test_specialuse_exists(struct run *run, const struct node *node)
{
	if (!node->at[0])
		return all_exist(run, node->at[1], folder_by_use);
	const struct sieve_folder *folder = folder_by_path(run, run_string(run, node->at[0]));
	for (const struct string *use = node->at[1]->strings; use && folder; use = use->next)
		if (!slice_has_word(folder->special_use, run_expand(run, node->at[1], use)))
			return false;
	return folder != NULL;
}
