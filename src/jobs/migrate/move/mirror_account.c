/* Copies what belongs to the account as a whole: subscriptions, the account's METADATA and the
 * quota. */

#include "jobs/migrate/move/private.h"
#include "mail/store/folders/namespaces.h"

/* ---- Subscriptions ---- */

static struct error *change_subscriptions(
	struct op *op, struct mover *mover, struct hash_map *wanted)
{
	const struct import_config *config = &mover->config;
	struct hash_cursor cursor = {0};
	struct slice *names, path;
	size_t count;
	void *unused;
	TRY(mailbox_subscriptions(op, config->store, config->account, &names, &count));
	for (size_t i = 0; i < count; i++)
		if (!hash_map_remove(wanted, names[i]))
			TRY(mailbox_subscribe(op, config->store, config->account, names[i], false));
	while (hash_map_next(wanted, &cursor, &path, &unused)) {
		struct error *err =
			mailbox_subscribe(op, config->store, config->account, path, true);
		if (is_refusal(err))
			DIFFERS(op, mover, SLICE_FMT ": its subscription is not copied: %s",
				SLICE_ARG(path), err->message);
		else
			TRY(err);
	}
	return NULL;
}

/* Maps a folder of the other users' namespace to its local path. The owner's name may lack the
 * domain, and its dots may have been taken for separators. */
static struct error *find_in_colleagues(
	struct op *op, const struct mover *mover, struct slice below, struct slice *ret_path)
{
	struct slice own = mover->user.address, level;
	struct buf name = buf_in(&op->arena);
	while (below.len && slice_split(&below, '/', &level)) {
		struct residence owner;
		buf_printf(&name, "%s" SLICE_FMT, name.len ? "." : "", SLICE_ARG(level));
		bool has_domain = slice_find_char(buf_as_slice(&name), '@') < name.len;
		TRY(residence_get(op, mover->config.accounts,
			slice_printf(&op->arena, SLICE_FMT SLICE_FMT,
				SLICE_ARG(buf_as_slice(&name)),
				SLICE_ARG(has_domain ? SLICE("")
						     : slice_from(own, slice_find_char(own, '@')))),
			&owner));
		/* If both "ann" and "ann.lee" are users, the longer name wins, because it is tried
		 * later. */
		if (owner.has_user)
			*ret_path = slice_printf(&op->arena, "%s/" SLICE_FMT "/" SLICE_FMT,
				sharing_config.other_users_root, SLICE_ARG(owner.address),
				SLICE_ARG(below.len ? below : SLICE("INBOX")));
	}
	return NULL;
}

struct error *find_foreign_path(struct op *op, const struct mover *mover,
	const struct source_mailbox *from, struct slice *ret_path)
{
	*ret_path = SLICE_NONE;
	if (from->space == SPACE_OTHER_USERS && sharing_config.other_users_root)
		return find_in_colleagues(op, mover, from->below, ret_path);
	if (from->space == SPACE_SHARED && sharing_config.shared_root && from->below.len)
		*ret_path = slice_printf(&op->arena, "%s/" SLICE_FMT, sharing_config.shared_root,
			SLICE_ARG(from->below));
	return NULL;
}

static struct error *find_subscriptions(struct op *op, struct mover *mover, struct hash_map *wanted)
{
	const struct source *source = &mover->source;
	for (const struct source_mailbox *one = source->mailboxes;
		one < source->mailboxes + source->count; one++) {
		const struct settled *settled = hash_map_find(&mover->settled, one->raw);
		struct slice path = one->path;
		bool is_left_out =
			!one->is_chosen || one->fault || (settled && ID_IS_NIL(settled->mailbox));
		if (!one->is_subscribed || (one->space == SPACE_OWN && is_left_out))
			continue;
		if (one->space != SPACE_OWN)
			TRY(find_foreign_path(op, mover, one, &path));
		if (path.len)
			hash_map_put(wanted, path, wanted);
		else
			DIFFERS(op, mover, SLICE_FMT ": its subscription is not copied: %s",
				SLICE_ARG(one->name),
				one->space == SPACE_SHARED ? "there is no shared account here"
							   : "its owner is unknown here");
	}
	return NULL;
}

static struct error *mirror_subscriptions(struct op *op, struct mover *mover)
{
	struct hash_map wanted = {0};
	struct error *err = find_subscriptions(op, mover, &wanted);
	if (!err && !mover->is_dry)
		err = change_subscriptions(op, mover, &wanted);
	hash_map_done(&wanted);
	return err;
}

/* ---- The quota (RFC 9208) ---- */

/* A quota of bytes or of messages. With several quota roots, the lowest limit applies. */
struct allowance {
	uint64_t limit; /* 0: none */
	uint64_t room;
};

static void lower_to(struct allowance *allowance, uint64_t used, uint64_t limit, uint64_t unit)
{
	allowance->limit = allowance->limit ? MIN_OF(allowance->limit, limit * unit) : limit * unit;
	allowance->room = MIN_OF(allowance->room, (limit - MIN_OF(used, limit)) * unit);
}

static struct error *read_quota(
	struct op *op, struct mover *mover, struct allowance *bytes, struct allowance *messages)
{
	struct slice *words;
	size_t count;
	if (!source_offers(&mover->source, "QUOTA"))
		return NULL;
	struct error *err = source_ask_strings(
		op, &mover->source, "GETQUOTAROOT INBOX", "QUOTA", &words, &count);
	TRY(unless_declined(err));
	if (err || count % 3) {
		DIFFERS(op, mover, "the quota cannot be read");
		return NULL;
	}
	for (size_t i = 0; i < count; i += 3) {
		uint64_t used, limit;
		if (!slice_parse_u64(words[i + 1], &used) ||
			!slice_parse_u64(words[i + 2], &limit) || !limit ||
			limit > INT64_MAX / KIB(1))
			continue;
		if (slice_equal_nocase(words[i], SLICE("STORAGE")))
			lower_to(bytes, used, limit, KIB(1));
		else if (slice_equal_nocase(words[i], SLICE("MESSAGE")))
			lower_to(messages, used, limit, 1);
	}
	return NULL;
}

/* Returns true if `limit` leaves the user enough free space. Servers count sizes differently, so
 * half of the free space on the old server, or 5% of the limit, is enough. */
static bool leaves_room(uint64_t limit, uint64_t used, struct allowance there)
{
	return !limit || !there.room ||
	       (used < limit && limit - used >= MIN_OF(there.room / 2, limit / 20));
}

/* Returns the old server's limit. The limit that is set here stays if the old server has none, or
 * if it is higher and the old one would leave too little free space. */
static uint64_t choose_limit(uint64_t here, uint64_t used, struct allowance there)
{
	bool is_raised = here > there.limit && !leaves_room(there.limit, used, there);
	return !there.limit || is_raised ? here : there.limit;
}

static struct error *mirror_quota(struct op *op, struct mover *mover)
{
	const struct import_config *config = &mover->config;
	struct allowance bytes = {.room = UINT64_MAX}, messages = bytes;
	struct user_info user;
	struct quota here;
	TRY(read_quota(op, mover, &bytes, &messages));
	TRY(user_get(op, config->accounts, mover->user.address, &user));
	op_require_fresh_reads(op);
	TRY(mailbox_quota(op, config->store, config->account, &here));
	if (mover->is_dry) {
		here.used_bytes = mover->report.counts[IMPORT_BYTES];
		here.used_count = mover->record.total;
	}
	const struct quota_limits limits = {choose_limit(user.quota.bytes, here.used_bytes, bytes),
		choose_limit(user.quota.count, here.used_count, messages)};
	if (!leaves_room(limits.bytes ? limits.bytes : here.limit_bytes, here.used_bytes, bytes) ||
		!leaves_room(
			limits.count ? limits.count : here.limit_count, here.used_count, messages))
		DIFFERS(op, mover,
			"the copy fills the quota, so new mail would be refused; raise the user's "
			"quota here, or leave folders out with --exclude");
	if (mover->is_dry || (limits.bytes == user.quota.bytes && limits.count == user.quota.count))
		return NULL;
	return user_set_quota(op, config->accounts, user.address, limits);
}

struct error *mirror_account(struct op *op, struct mover *mover)
{
	struct folder_details details;
	struct residence user;
	TRY(mirror_subscriptions(op, mover));
	TRY(details_read(op, &mover->source, NULL, &mover->report, &details));
	TRY(details_apply(op, &mover->config, &mover->source, &details, NULL,
		mover->is_dry ? DETAILS_CHECK : DETAILS_MIRROR, &mover->report));
	TRY(mirror_quota(op, mover));
	TRY(residence_get(op, mover->config.accounts, mover->user.address, &user));
	if (!user.password.len)
		DIFFERS(op, mover,
			"the user has no password here; set one, or see move.store_passwords");
	/* An Argon2id hash without a prefix was made here, because an imported hash starts with its
	 * scheme. */
	if (slice_starts_with(user.address, SLICE("postmaster@")) &&
		slice_starts_with(user.password, SLICE("$argon2id$")))
		move_note(op, mover,
			"if init created this user, the old password works only after one login "
			"through Holdfast before the switch; or set it afterwards with user "
			"password");
	return NULL;
}
