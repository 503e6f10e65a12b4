/* Prints and parses state strings, and pages the changes between them. */

#include "front/jmap/mail/state.h"

#include "base/log.h"
#include "front/jmap/mail/methods.h"
#include "mail/store/store.h"

#define CHANGES_PER_RESPONSE 10000

struct error *jmap_catalog_open(
	struct jmap_call *call, struct account_id account, struct catalog **ret_catalog)
{
	struct acl_user reader;
	TRY(access_acl_user(call->op, call->user->who, account, &reader));
	return catalog_open(call->op, call->service->catalogs, account, reader, ret_catalog);
}

struct error *jmap_catalog_read_state(
	struct jmap_call *call, struct account_id account, struct catalog_state *ret_state)
{
	struct acl_user reader;
	TRY(access_acl_user(call->op, call->user->who, account, &reader));
	return catalog_read_state(call->op, call->service->store, account, reader, ret_state);
}

const char *jmap_state_text(struct arena *arena, struct catalog_state state)
{
	return arena_printf(arena, "%llu_%llu", (unsigned long long)state.modseq,
		(unsigned long long)state.basis);
}

static bool take_number(struct slice *rest, uint64_t *ret_number)
{
	struct slice part;
	return slice_split(rest, '_', &part) && slice_parse_u64(part, ret_number);
}

/* For any user but the account's owner the result is false, because the log would also count
 * commits in folders that are not shared. */
bool jmap_has_only_own_commits(struct jmap_call *call, const char *old_state, const char *new_state)
{
	struct slice before = slice_from_cstr(old_state), after = slice_from_cstr(new_state);
	uint64_t from, to;
	struct log_row *rows;
	size_t count;
	bool is_complete;
	if (!call->mail_commits || !principal_owns(call->user->who, call->account) ||
		!take_number(&before, &from) || !take_number(&after, &to) ||
		!slice_equal(before, after))
		return false;
	struct error *err =
		commit_log_cached_since(call->op, mail_store_commit(call->service->store),
			call->account, from, &rows, &count, &is_complete);
	if (err)
		log_warn(call->op, "jmap-call-failed", FIELD_SLICE("user", call->user->address),
			FIELD_ERROR(call->op, err));
	return !err && is_complete && count >= call->mail_commits &&
	       rows[call->mail_commits - 1].modseq == to;
}

static bool parse_state(const char *text, struct jmap_delta *delta)
{
	struct slice rest = slice_from_cstr(text);
	uint64_t basis;
	if (!take_number(&rest, &delta->since) || !take_number(&rest, &basis) ||
		basis != delta->now.basis)
		return false;
	return !rest.ptr || (take_number(&rest, &delta->until) && uuid_parse(rest, &delta->after));
}

static struct error *cannot_calculate(struct jmap_call *call)
{
	return jmap_fail(
		call, "cannotCalculateChanges", "The changes since this state are not known");
}

struct error *jmap_delta_find(struct jmap_call *call, const struct catalog *catalog,
	struct catalog_state now, const char *since, struct jmap_delta *ret_delta)
{
	*ret_delta = (struct jmap_delta){.now = now, .until = now.modseq};
	if (!parse_state(since, ret_delta))
		return cannot_calculate(call);
	const struct catalog_changes *kept =
		uuid_is_nil(ret_delta->after)
			? NULL
			: catalog_kept_changes(catalog, ret_delta->since, ret_delta->until);
	if (kept)
		ret_delta->found = *kept;
	else
		TRY(catalog_changes(
			call->op, catalog, ret_delta->since, ret_delta->until, &ret_delta->found));
	return ret_delta->found.is_known ? NULL : cannot_calculate(call);
}

struct error *jmap_delta_find_whole(struct jmap_call *call, const struct catalog *catalog,
	struct catalog_state now, const char *since, struct jmap_delta *ret_delta)
{
	TRY(jmap_delta_find(call, catalog, now, since, ret_delta));
	return uuid_is_nil(ret_delta->after) && ret_delta->until == now.modseq
		       ? NULL
		       : cannot_calculate(call);
}

void jmap_changes_add(struct jmap_changes *changes, char id_kind, struct change_list list)
{
	json_t *const arrays[] = {[CHANGE_CREATED] = changes->created,
		[CHANGE_UPDATED] = changes->updated,
		[CHANGE_DESTROYED] = changes->destroyed};
	for (size_t i = 0; i < list.count; i++)
		jmap_add(arrays[list.items[i].kind], jmap_id_json(id_kind, list.items[i].id));
}

static struct change_list changes_after(struct change_list list, struct uuid after)
{
	while (list.count && uuid_compare(list.items->id, after) <= 0) {
		size_t skipped = 1;
		while (skipped * 2 <= list.count &&
			uuid_compare(list.items[skipped * 2 - 1].id, after) <= 0)
			skipped *= 2;
		list.items += skipped;
		list.count -= skipped;
	}
	return list;
}

void jmap_delta_reply(struct jmap_call *call, struct catalog *catalog,
	const struct jmap_delta *delta, char id_kind, struct change_list list,
	struct jmap_changes *changes)
{
	struct arena *arena = &call->op->arena;
	const uint64_t max = MIN_OF(changes->max, CHANGES_PER_RESPONSE);
	list = changes_after(list, delta->after);
	const bool is_cut = list.count > max;
	list.count = MIN_OF(list.count, max);
	jmap_changes_add(changes, id_kind, list);
	changes->has_more = is_cut || delta->until != delta->now.modseq;
	changes->new_state = jmap_state_text(arena,
		(struct catalog_state){is_cut ? delta->since : delta->until, delta->now.basis});
	if (is_cut)
		changes->new_state = arena_printf(arena, "%s_%llu_%s", changes->new_state,
			(unsigned long long)delta->until, uuid_text(arena, list.items[max - 1].id));
	jmap_changes_reply(call, changes);
	if (is_cut)
		catalog_keep_changes(catalog, delta->since, delta->until, &delta->found);
	else if (!uuid_is_nil(delta->after))
		catalog_forget_changes(catalog, delta->since, delta->until);
}

static struct error *answer_changes(struct jmap_call *call, char id_kind)
{
	AUTO_CATALOG *catalog = NULL;
	struct jmap_changes changes;
	struct jmap_delta delta;
	TRY(jmap_changes_begin(call, &changes));
	TRY(jmap_catalog_open(call, call->account, &catalog));
	TRY(jmap_delta_find(call, catalog, catalog_state(catalog), changes.old_state, &delta));
	jmap_delta_reply(call, catalog, &delta, id_kind,
		id_kind == JMAP_EMAIL ? delta.found.messages : delta.found.threads, &changes);
	return NULL;
}

struct error *jmap_email_changes(struct jmap_call *call)
{
	return answer_changes(call, JMAP_EMAIL);
}

struct error *jmap_thread_changes(struct jmap_call *call)
{
	return answer_changes(call, JMAP_THREAD);
}
