/* LIST and LSUB first collect the candidate names: the user's mailboxes, the shared ones, the
 * levels of the hierarchy above them and, if asked for, subscribed names without a mailbox. They
 * then match each name against the patterns and the selection options, mark the ancestors of the
 * selected names, and only then write. The passes are needed because the response for a parent
 * depends on its descendants (RFC 5258 3.5). */

#include <assert.h>

#include "users/access/sharing.h"
#include "base/log.h"
#include "base/hash_map.h"
#include "format/imap/imap_list_match.h"
#include "front/imap/cmd/imap_metadata.h"
#include "front/imap/imap_private.h"
#include "mail/store/folders/special_use.h"
#include "mail/store/mailbox.h"
#include "users/access/whole_account.h"

static_assert(MAILBOX_PATH_MAX <= IMAP_LIST_NAME_MAX, "every name can match");

enum list_option {
	LIST_SELECT_SUBSCRIBED = 1 << 0,
	LIST_SELECT_SPECIAL_USE = 1 << 1,
	LIST_RECURSIVE_MATCH = 1 << 2,
	LIST_REMOTE = 1 << 3, /* accepted; we have no remote mailboxes */
	LIST_RETURN_SUBSCRIBED = 1 << 4,
	LIST_RETURN_CHILDREN = 1 << 5,
	LIST_RETURN_SPECIAL_USE = 1 << 6,
	LIST_RETURN_STATUS = 1 << 7,
	LIST_IS_EXTENDED = 1 << 8,
	LIST_IS_LSUB = 1 << 9,
	LIST_RETURN_METADATA = 1 << 10,
	LIST_RETURN_MYRIGHTS = 1 << 11,
};

#define PATTERNS_MAX 100
/* The limit on all patterns together, since matching costs their length times that of each name. */
#define PATTERN_BYTES_MAX 4000

struct list_request {
	unsigned options;
	struct slice reference;
	struct slice patterns[PATTERNS_MAX];
	size_t pattern_count;
	size_t pattern_bytes;
	bool has_empty_pattern; /* a pattern was empty before the reference was prepended */
	struct imap_status_items status;
	struct imap_words metadata_names;
	/* The user's own entries; read only if the request asks for them. */
	struct access_metadata metadata;
};

/* A candidate for the response: a mailbox, or a subscribed name without one. */
struct entry {
	struct slice path;
	const struct mailbox_status *mailbox;   /* NULL: no such mailbox */
	const struct access_metadata *metadata; /* the account's metadata, if requested */
	const struct access_mailbox *access;    /* set if `mailbox` is */
	bool is_root;   /* only a level of the hierarchy: a namespace, a user, a deleted parent */
	bool is_hidden; /* an `is_root` level in another account; shown only if no child is shown */
	bool has_children;
	bool is_subscribed;
	bool is_matched;  /* a pattern matches the name */
	bool is_selected; /* the selection options select it; else listed only for its children */
	/* Whether a pattern matches, or does not match, some selected descendant. */
	bool has_matched_child, has_unmatched_child;
};

struct entries {
	struct entry *items;
	size_t count;
	struct hash_map by_path; /* path -> 1 + index in `items`; on the heap */
};

struct option {
	struct slice name;
	unsigned bit;
};

static struct error *take_option(struct op *op, struct imap_args *args,
	const struct option *options, size_t count, struct list_request *request)
{
	struct slice name;
	TRY(imap_atom(op, args, &name));
	for (size_t i = 0; i < count; i++) {
		if (!slice_equal_nocase(name, options[i].name))
			continue;
		request->options |= options[i].bit;
		if (options[i].bit == LIST_RETURN_STATUS) {
			TRY(imap_space(op, args));
			TRY(imap_status_items_parse(op, args, &request->status));
		}
		if (options[i].bit == LIST_RETURN_METADATA) {
			TRY(imap_space(op, args));
			TRY(imap_metadata_names(op, args, &request->metadata_names));
		}
		return NULL;
	}
	return imap_bad(op, args, "Unknown LIST option");
}

static struct error *take_options(struct op *op, struct imap_args *args,
	const struct option *options, size_t count, struct list_request *request)
{
	request->options |= LIST_IS_EXTENDED;
	if (!imap_take_char(args, '('))
		return imap_bad(op, args, "LIST options must be a list");
	for (bool first = true; !imap_take_char(args, ')'); first = false) {
		if (!first)
			TRY(imap_space(op, args));
		TRY(take_option(op, args, options, count, request));
	}
	return NULL;
}

static const struct option select_options[] = {
	{SLICE_INIT("SUBSCRIBED"), LIST_SELECT_SUBSCRIBED | LIST_RETURN_SUBSCRIBED},
	{SLICE_INIT("SPECIAL-USE"), LIST_SELECT_SPECIAL_USE | LIST_RETURN_SPECIAL_USE},
	{SLICE_INIT("RECURSIVEMATCH"), LIST_RECURSIVE_MATCH},
	{SLICE_INIT("REMOTE"), LIST_REMOTE},
};

static const struct option return_options[] = {
	{SLICE_INIT("SUBSCRIBED"), LIST_RETURN_SUBSCRIBED},
	{SLICE_INIT("CHILDREN"), LIST_RETURN_CHILDREN},
	{SLICE_INIT("SPECIAL-USE"), LIST_RETURN_SPECIAL_USE},
	{SLICE_INIT("STATUS"), LIST_RETURN_STATUS},
	{SLICE_INIT("METADATA"), LIST_RETURN_METADATA},
	{SLICE_INIT("MYRIGHTS"), LIST_RETURN_MYRIGHTS},
};

static struct error *take_pattern(
	struct op *op, struct imap_args *args, struct list_request *request)
{
	if (request->pattern_count == PATTERNS_MAX)
		return imap_bad(op, args, "Too many patterns");
	struct slice pattern;
	TRY(imap_list_pattern(op, args, &pattern));
	/* RFC 5258 3: an empty pattern matches nothing in an extended LIST. */
	request->has_empty_pattern |= !pattern.len;
	if (!pattern.len)
		return NULL;
	/* The reference is a prefix (RFC 9051 6.3.9.1). */
	struct buf whole = buf_in(&op->arena);
	buf_append(&whole, request->reference);
	buf_append(&whole, pattern);
	request->pattern_bytes += whole.len;
	if (request->pattern_bytes > PATTERN_BYTES_MAX)
		return op_fail(op, ERR_LIMIT, "The patterns are too long");
	struct slice text = buf_as_slice(&whole);
	/* INBOX is case-insensitive. */
	if (slice_starts_with_nocase(text, SLICE("INBOX")) &&
		(text.len == 5 || AT(text, 5) == '/' || AT(text, 5) == '*' || AT(text, 5) == '%'))
		COPY_BYTES(whole.ptr, whole.len, SLICE("INBOX"));
	request->patterns[request->pattern_count++] = text;
	return NULL;
}

static struct error *take_patterns(
	struct op *op, struct imap_args *args, struct list_request *request)
{
	if (!imap_take_char(args, '('))
		return take_pattern(op, args, request);
	request->options |= LIST_IS_EXTENDED;
	do {
		TRY(take_pattern(op, args, request));
	} while (imap_take_char(args, ' '));
	if (!imap_take_char(args, ')'))
		return imap_bad(op, args, "Unterminated list");
	return NULL;
}

static struct error *parse_list(
	struct op *op, struct imap_args *args, bool is_lsub, struct list_request *request)
{
	memset(request, 0, sizeof(*request));
	TRY(imap_space(op, args));
	if (!is_lsub && imap_next_is(args, '(')) {
		TRY(take_options(op, args, select_options, ARRAY_SIZE(select_options), request));
		TRY(imap_space(op, args));
	}
	TRY(imap_list_pattern(op, args, &request->reference));
	TRY(imap_space(op, args));
	TRY(take_patterns(op, args, request));
	if (!is_lsub && imap_take_char(args, ' ')) {
		if (!imap_take_word(args, SLICE("RETURN")))
			return imap_bad(op, args, "Expected RETURN");
		TRY(imap_space(op, args));
		TRY(take_options(op, args, return_options, ARRAY_SIZE(return_options), request));
	}
	TRY(imap_end(op, args));
	if ((request->options & LIST_RECURSIVE_MATCH) &&
		!(request->options & (LIST_SELECT_SUBSCRIBED | LIST_SELECT_SPECIAL_USE)))
		return imap_bad(op, args, "RECURSIVEMATCH requires SUBSCRIBED or SPECIAL-USE");
	if (is_lsub)
		request->options |= LIST_IS_LSUB | LIST_SELECT_SUBSCRIBED;
	return NULL;
}

static struct entry *find_entry(struct entries *entries, struct slice path)
{
	uintptr_t place = (uintptr_t)hash_map_find(&entries->by_path, path);
	return place ? &entries->items[place - 1] : NULL;
}

/* Indexes the entry by its path. If two have the same path, the first stays. */
static void note_path(struct entries *entries, size_t at)
{
	if (!find_entry(entries, entries->items[at].path))
		hash_map_put(&entries->by_path, entries->items[at].path, (void *)(at + 1));
}

/* Limits the missing parents of subscribed names, because a client could subscribe to names with a
 * huge number of levels. */
#define LOST_PARENTS_MAX 10000

struct collecting {
	unsigned lost_parents; /* parents looked up so far */
	unsigned levels;       /* levels added for missing parents */
	struct imap_session *session;
	struct list_request *request;
	struct entries entries;
	size_t capacity;
};

static struct entry *add_entry(struct op *op, struct collecting *c)
{
	struct entries *entries = &c->entries;
	struct entry *entry =
		ARENA_PUSH_SIZED(&op->arena, entries->items, entries->count, c->capacity);
	*entry = (struct entry){0};
	return entry;
}

static struct entry *add_named(struct op *op, struct collecting *c, struct slice path)
{
	struct entry *entry = add_entry(op, c);
	entry->path = path;
	note_path(&c->entries, c->entries.count - 1);
	return entry;
}

/* Adds a mailbox, after adding the levels above it that are not mailboxes or that the user may not
 * see. */
static struct entry *add_mailbox(
	struct op *op, struct collecting *c, const struct mailbox_status *mailbox, bool is_own)
{
	struct slice path = mailbox->path;
	size_t at = path.len;
	while (at > 0 &&
		(AT(path, at - 1) != '/' || !find_entry(&c->entries, slice_range(path, 0, at - 1))))
		at--;
	for (; at < path.len && c->levels < LOST_PARENTS_MAX; at++) {
		if (AT(path, at) != '/')
			continue;
		struct entry *level = add_named(op, c, slice_range(path, 0, at));
		level->is_root = true;
		level->is_hidden = !is_own;
		c->levels++;
	}
	struct entry *entry = add_named(op, c, path);
	entry->mailbox = mailbox;
	entry->has_children = mailbox->has_children;
	return entry;
}

static struct error *read_metadata(struct op *op, struct collecting *c, struct account_id owner,
	const struct access_metadata **ret_metadata)
{
	struct access_metadata *metadata = ARENA_NEW(&op->arena, struct access_metadata);
	*metadata = c->request->metadata;
	*ret_metadata = metadata;
	return c->request->options & LIST_RETURN_METADATA
		       ? access_metadata_read_owner(op, imap_principal(c->session), owner, metadata)
		       : NULL;
}

/* Could a name with this prefix match? Each pattern is compared only up to its first wildcard. */
static bool may_match_below(const struct list_request *request, struct slice prefix)
{
	for (size_t i = 0; i < request->pattern_count; i++) {
		struct slice pattern = request->patterns[i];
		size_t plain = MIN_OF(slice_find_char(pattern, '*'), slice_find_char(pattern, '%'));
		size_t common = MIN_OF(plain, prefix.len);
		if (slice_equal(slice_range(pattern, 0, common), slice_range(prefix, 0, common)))
			return true;
	}
	return false;
}

static struct error *add_shared(
	struct op *op, struct collecting *c, const struct imap_mailbox_ref *place)
{
	struct mailbox_list list;
	const struct access_metadata *metadata;
	struct access_mailbox *access;
	TRY(imap_mailboxes_of(op, c->session, place, &list, &access));
	if (!list.count)
		return NULL;
	TRY(read_metadata(op, c, place->account, &metadata));
	add_named(op, c, slice_range(place->prefix, 0, place->prefix.len - 1))->is_root = true;
	for (size_t i = 0; i < list.count; i++) {
		struct entry *entry = add_mailbox(op, c, &list.items[i], false);
		entry->metadata = metadata;
		entry->access = &access[i];
	}
	return NULL;
}

static struct error *add_other_users(struct op *op, struct collecting *c)
{
	struct imap_mailbox_ref *sharers;
	size_t count;
	struct slice root = slice_from_cstr(sharing_config.other_users_root);
	if (!root.len || !may_match_below(c->request, root))
		return NULL;
	TRY(imap_sharers(op, c->session, &sharers, &count));
	size_t before = c->entries.count;
	*add_entry(op, c) = (struct entry){.path = root, .is_root = true};
	for (size_t i = 0; i < count; i++)
		TRY(add_shared(op, c, &sharers[i]));
	/* If no mailbox is visible, drop the namespace's root too. */
	if (c->entries.count == before + 1)
		c->entries.count = before;
	else
		note_path(&c->entries, before);
	return NULL;
}

static struct error *add_shared_account(struct op *op, struct collecting *c)
{
	struct imap_mailbox_ref place;
	if (!may_match_below(c->request, slice_from_cstr(sharing_config.shared_root)))
		return NULL;
	TRY(imap_shared_root(op, c->session, &place));
	return place.prefix.len ? add_shared(op, c, &place) : NULL;
}

/* Marks the subscribed mailboxes of other accounts. The status of the user's own mailboxes has that
 * mark already. */
static struct error *note_subscribed(struct op *op, struct collecting *c, size_t own_count)
{
	struct slice *names;
	size_t count;
	if (own_count == c->entries.count)
		return NULL;
	TRY(access_subscriptions(op, imap_principal(c->session), &names, &count));
	for (size_t i = 0; i < count; i++) {
		struct entry *entry = find_entry(&c->entries, names[i]);
		if (entry)
			entry->is_subscribed = true;
	}
	return NULL;
}

/* Adds the missing parents of a subscribed name. A pattern may match them although it does not
 * match the name (RFC 3501 6.3.9, RFC 5258 3.5). */
static void add_lost_parents(struct op *op, struct collecting *c, struct slice path)
{
	for (size_t at = path.len; at-- > 0 && c->lost_parents < LOST_PARENTS_MAX;) {
		struct slice parent = slice_range(path, 0, at);
		if (AT(path, at) != '/')
			continue;
		c->lost_parents++;
		if (find_entry(&c->entries, parent))
			continue;
		add_named(op, c, parent);
	}
}

/* Appends the subscribed names that have no mailbox. */
static struct error *add_lost_subscriptions(struct op *op, struct collecting *c)
{
	struct slice *names;
	size_t count;
	TRY(access_subscriptions(op, imap_principal(c->session), &names, &count));
	for (size_t i = 0; i < count; i++) {
		struct entry *entry = find_entry(&c->entries, names[i]);
		if (!entry) {
			add_lost_parents(op, c, names[i]);
			entry = add_named(op, c, names[i]);
		}
		entry->is_subscribed = true;
	}
	return NULL;
}

/* Returns a prefix of every matching path in the user's own account. The result is empty if all
 * names have an INBOX prefix, because the patterns then match names that differ from the paths. */
static struct slice common_prefix(const struct list_request *request)
{
	if (naming_config.has_inbox_prefix || !request->pattern_count)
		return SLICE_NONE;
	struct slice prefix = request->patterns[0];
	for (size_t i = 0; i < request->pattern_count; i++) {
		const struct slice pattern = request->patterns[i];
		size_t len = 0;
		while (len < MIN_OF(prefix.len, pattern.len) &&
			AT(pattern, len) == AT(prefix, len) && AT(pattern, len) != '*' &&
			AT(pattern, len) != '%')
			len++;
		prefix.len = len;
	}
	return prefix;
}

/* A failure to rename hidden folders does not fail the listing. */
static struct error *list_own(struct op *op, struct principal who, struct slice prefix,
	struct mailbox_list *ret_list, struct access_mailbox **ret_access)
{
	bool has_renamed;
	TRY(access_list_chosen(
		op, who, who.account, (struct mailbox_choice){prefix}, ret_list, ret_access));
	/* A hidden folder is renamed with its whole tree, which needs the whole list. */
	for (size_t i = 0; prefix.len && i < ret_list->count; i++)
		if (path_is_reserved(ret_list->items[i].path))
			return list_own(op, who, SLICE_NONE, ret_list, ret_access);
	struct error *err = access_reveal_hidden(op, who, ret_list, &has_renamed);
	if (err)
		log_warn(op, "hidden-folder-not-renamed", FIELD_ID("account", op, who.account.uuid),
			FIELD_ERROR(op, err));
	return has_renamed || err ? access_list(op, who, who.account, ret_list, ret_access) : NULL;
}

static struct error *collect_all(struct op *op, struct collecting *c)
{
	struct imap_session *session = c->session;
	struct mailbox_list list;
	struct access_mailbox *access;
	TRY(list_own(op, imap_principal(session), common_prefix(c->request), &list, &access));
	if (c->request->options & LIST_RETURN_METADATA)
		TRY(access_metadata_read(op, imap_principal(session), &c->request->metadata));
	for (size_t i = 0; i < list.count; i++) {
		struct entry *entry = add_mailbox(op, c, &list.items[i], true);
		entry->metadata = &c->request->metadata;
		entry->access = &access[i];
		entry->is_subscribed = list.items[i].is_subscribed;
		/* With an INBOX prefix, all other mailboxes are children of INBOX, which is first
		 * in the list. */
		entry->has_children |= naming_config.has_inbox_prefix && !i && list.count > 1;
	}
	/* Another user's unreachable home must neither fail the listing nor hide folders from it.
	 */
	{
		OP_MODE(op, refuses_copies, false);
		TRY(add_other_users(op, c));
		TRY(add_shared_account(op, c));
	}
	TRY(note_subscribed(op, c, list.count));
	return c->request->options & LIST_SELECT_SUBSCRIBED ? add_lost_subscriptions(op, c) : NULL;
}

/* The caller must free entries->by_path, also after an error. */
static struct error *collect(struct op *op, struct imap_session *session,
	struct list_request *request, struct entries *ret_entries)
{
	struct collecting c = {.session = session, .request = request};
	struct error *err = collect_all(op, &c);
	*ret_entries = c.entries;
	return err;
}

static bool is_matched(struct op *op, const struct list_request *request, struct slice path)
{
	path = path_with_prefix(&op->arena, path);
	for (size_t i = 0; i < request->pattern_count; i++)
		if (imap_list_match(request->patterns[i], path))
			return true;
	return false;
}

static void mark_parent(struct entry *above, const struct entry *child)
{
	*(child->is_matched ? &above->has_matched_child : &above->has_unmatched_child) = true;
}

/* Marks all ancestors of a selected entry. The walk stops at an ancestor that is marked already,
 * because the higher ones are then marked too. */
static void mark_ancestors(struct entries *entries, const struct entry *child)
{
	struct entry *inbox = find_entry(entries, SLICE("INBOX"));
	if (naming_config.has_inbox_prefix && inbox && inbox != child &&
		!path_is_reserved(child->path))
		mark_parent(inbox, child);
	for (size_t at = child->path.len; at-- > 0;) {
		struct entry *above = AT(child->path, at) == '/'
					      ? find_entry(entries, slice_range(child->path, 0, at))
					      : NULL;
		if (!above)
			continue;
		if (child->is_matched ? above->has_matched_child : above->has_unmatched_child)
			return;
		mark_parent(above, child);
	}
}

static bool is_selected(const struct list_request *request, const struct entry *entry)
{
	if ((request->options & LIST_SELECT_SUBSCRIBED) && !entry->is_subscribed)
		return false;
	if ((request->options & LIST_SELECT_SPECIAL_USE) &&
		!(entry->mailbox && (entry->mailbox->special_use & SPECIAL_USES_OF_IMAP)))
		return false;
	return true;
}

static void write_attribute(struct buf *out, struct slice name, bool *first)
{
	if (!*first)
		buf_append_char(out, ' ');
	*first = false;
	buf_append(out, name);
}

static void write_attributes(
	struct buf *out, const struct list_request *request, const struct entry *entry)
{
	bool first = true;
	unsigned options = request->options;
	if (entry->is_root)
		write_attribute(out, SLICE("\\Noselect \\HasChildren"), &first);
	else if (!entry->mailbox)
		write_attribute(out,
			options & LIST_IS_LSUB ? SLICE("\\Noselect") : SLICE("\\NonExistent"),
			&first);
	else if (!(options & LIST_IS_LSUB))
		write_attribute(out,
			entry->has_children ? SLICE("\\HasChildren") : SLICE("\\HasNoChildren"),
			&first);
	/* RFC 5819 2: \Noselect explains why no STATUS follows. */
	if ((options & LIST_RETURN_STATUS) && entry->mailbox &&
		!access_allows(entry->access, ACCESS_READ))
		write_attribute(out, SLICE("\\Noselect"), &first);
	if ((options & LIST_RETURN_SUBSCRIBED) && entry->is_subscribed)
		write_attribute(out, SLICE("\\Subscribed"), &first);
	/* RFC 6154 2: a plain LIST may return the special uses too, and clients rely on it. */
	for (size_t i = 0; entry->mailbox && i < SPECIAL_USE_COUNT; i++)
		if (!(options & LIST_IS_LSUB) &&
			(entry->mailbox->special_use & special_use_names[i].use))
			write_attribute(out, special_use_names[i].name, &first);
}

static struct error *write_details(struct op *op, struct imap_session *session,
	const struct list_request *request, const struct entry *entry)
{
	if (request->options & LIST_RETURN_MYRIGHTS)
		imap_write_myrights(op, session, entry->path, entry->access->rights);
	/* RFC 5819 2: a STATUS that cannot be read now may be left out. */
	bool is_away = false;
	if ((request->options & LIST_RETURN_STATUS) && op->refuses_copies &&
		access_has_remote_homes(imap_principal(session))) {
		OP_MODE(op, refuses_copies, false);
		TRY(access_is_home_away(
			op, imap_principal(session), entry->access->owner, &is_away));
	}
	/* RFC 5819 2, RFC 5464 3.3: the details need the same rights as STATUS and GETMETADATA. */
	if ((request->options & LIST_RETURN_STATUS) && !is_away &&
		access_allows(entry->access, ACCESS_READ))
		TRY(imap_answer_status(
			op, session, entry->access, entry->mailbox, request->status));
	if ((request->options & LIST_RETURN_METADATA) &&
		access_allows(entry->access, ACCESS_METADATA))
		imap_metadata_write(op, session, entry->metadata, entry->access, entry->mailbox,
			&request->metadata_names);
	return NULL;
}

/* " ("CHILDINFO" ("SUBSCRIBED"))" (RFC 5258 3.5) */
static void write_childinfo(struct buf *out, unsigned options)
{
	const char *gap = "";
	buf_append(out, SLICE(" (\"CHILDINFO\" ("));
	if (options & LIST_SELECT_SUBSCRIBED) {
		buf_append(out, SLICE("\"SUBSCRIBED\""));
		gap = " ";
	}
	if (options & LIST_SELECT_SPECIAL_USE)
		buf_printf(out, "%s\"SPECIAL-USE\"", gap);
	buf_append(out, SLICE("))"));
}

static struct error *write_entry(struct op *op, struct imap_session *session,
	const struct list_request *request, const struct entry *entry)
{
	struct buf *out = session->out;
	buf_append(out, request->options & LIST_IS_LSUB ? SLICE("* LSUB (") : SLICE("* LIST ("));
	write_attributes(out, request, entry);
	buf_printf(out, ") \"%c\" ", name_separator());
	imap_write_name(op, session, entry->path);
	if ((request->options & LIST_RECURSIVE_MATCH) &&
		(entry->has_matched_child || entry->has_unmatched_child))
		write_childinfo(out, request->options);
	buf_append(out, SLICE("\r\n"));
	/* RFC 5819 2, RFC 8440 4: no details for an entry that appears only for its children. */
	return entry->mailbox && entry->is_selected ? write_details(op, session, request, entry)
						    : NULL;
}

/* RFC 3501 6.3.9: LSUB "%" shows an unsubscribed parent of a subscribed child as \Noselect, unless
 * a child is shown itself. */
static bool shows_lsub_parent(const struct list_request *request, const struct entry *entry)
{
	return (request->options & LIST_IS_LSUB) && !entry->is_subscribed &&
	       entry->has_unmatched_child && !entry->has_matched_child;
}

static struct error *write_matches(struct op *op, struct imap_session *session,
	const struct list_request *request, struct entries *entries)
{
	for (size_t i = 0; i < entries->count; i++) {
		struct entry *entry = &entries->items[i];
		entry->is_matched = is_matched(op, request, entry->path);
		entry->is_selected = is_selected(request, entry);
	}
	for (size_t i = 0; i < entries->count; i++)
		if (entries->items[i].is_selected)
			mark_ancestors(entries, &entries->items[i]);
	for (size_t i = 0; i < entries->count; i++) {
		struct entry entry = entries->items[i];
		/* RFC 4314 4: an invisible parent is not listed beside its children. */
		if (!entry.is_matched ||
			(entry.is_hidden && entry.has_matched_child && !entry.is_subscribed))
			continue;
		if (!entry.is_selected && shows_lsub_parent(request, &entry)) {
			entry.mailbox = NULL;
			entry.is_selected = true;
		}
		/* RFC 5258 3.5: a parent appears only for children that do not match themselves. */
		if (entry.is_selected ||
			((request->options & LIST_RECURSIVE_MATCH) && entry.has_unmatched_child))
			TRY(write_entry(op, session, request, &entry));
	}
	return NULL;
}

static struct error *run_list(
	struct op *op, struct imap_session *session, struct imap_args *args, bool is_lsub)
{
	struct list_request request;
	struct entries entries;
	TRY(parse_list(op, args, is_lsub, &request));
	if (request.has_empty_pattern && !(request.options & LIST_IS_EXTENDED)) {
		/* LIST "" "" asks for the delimiter, whatever the reference. */
		buf_printf(session->out, "* %s (\\Noselect) \"%c\" \"\"\r\n",
			is_lsub ? "LSUB" : "LIST", name_separator());
		return NULL;
	}
	struct error *err = collect(op, session, &request, &entries);
	if (!err)
		err = write_matches(op, session, &request, &entries);
	hash_map_done(&entries.by_path);
	return err;
}

/* LIST (RFC 9051 6.3.9, RFC 5258, RFC 5819, RFC 8440, RFC 9590) */
IMAP_HANDLER(imap_list)
{
	return run_list(op, session, args, false);
}

/* LSUB (RFC 3501 6.3.9) */
IMAP_HANDLER(imap_lsub)
{
	return run_list(op, session, args, true);
}
