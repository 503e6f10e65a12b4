/* Events for mailboxes other than the selected one are derived by comparing states. The session
 * subscribes to its own account, and to the other accounts that the request names. Each wake-up
 * lists their mailboxes, and reports how those differ from what the client was last told. So no
 * events are queued, and several changes may become one response. The selected mailbox is reported
 * by the session's ordinary update instead. */

#include "users/access/sharing.h"
#include "front/imap/cmd/imap_notify.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/metric.h"
#include "front/imap/cmd/imap_fetch.h"
#include "front/imap/imap_private.h"
#include "net/session/watch.h"
#include "users/access/whole_account.h"

METRIC_COUNTER(overflows, "imap_notify_overflows_total",
	"Times NOTIFY was turned off for a client because of an overflow");

/* A mailbox's state as last reported to the client. */
struct known {
	struct mailbox_id id;
	struct slice path;
	uint32_t uidnext, messages, unseen;
	uint64_t modseq;
	bool is_subscribed, has_children;
	unsigned events; /* the events requested for it */
};

/* A session's NOTIFY state. Each report compares the accounts' current mailboxes with `known`, so a
 * lost or late wake-up only delays events. */
struct imap_notify {
	struct arena arena; /* holds the request */
	struct notify_group groups[NOTIFY_GROUPS_MAX];
	size_t group_count;
	const struct notify_group *selected; /* one of the request's groups, or NULL */
	struct imap_mailbox_ref *others;     /* other users with matching mailboxes */
	size_t other_count;
	struct arena known_arena;
	struct known *known; /* sorted by id */
	size_t known_count;
	bool has_left; /* a mailbox was deselected since the last report */
};

void imap_notify_free(struct imap_notify *notify)
{
	if (!notify)
		return;
	arena_done(&notify->arena);
	arena_done(&notify->known_arena);
	free(notify);
}

bool imap_notify_watches(const struct imap_session *session, struct account_id account)
{
	for (size_t i = 0; session->notify && i < session->notify->other_count; i++)
		if (ID_EQUAL(session->notify->others[i].account, account))
			return true;
	return false;
}

static void unwatch_others(struct imap_session *session)
{
	for (size_t i = 0; session->notify && i < session->notify->other_count; i++) {
		struct account_id account = session->notify->others[i].account;
		if (session->state != IMAP_SELECTED || !ID_EQUAL(account, session->selected.owner))
			session_unwatch(session->session, ID_SLICE(account));
	}
}

void imap_notify_end(struct imap_session *session)
{
	unwatch_others(session);
	if (session->notify && !session->is_idle)
		session_unwatch(session->session, ID_SLICE(session->account));
	imap_notify_free(session->notify);
	session->notify = NULL;
	session->unwanted_events = 0;
}

static struct imap_notify *notify_new(const struct notify_request *request)
{
	struct imap_notify *notify = HEAP_NEW(struct imap_notify);
	*notify = (struct imap_notify){.group_count = request->group_count};
	for (size_t i = 0; i < request->group_count; i++) {
		struct notify_group *group = &notify->groups[i];
		*group = request->groups[i];
		group->items = arena_dup(&notify->arena, group->items);
		group->paths = ARENA_ARRAY(&notify->arena, struct slice, group->path_count + 1);
		for (size_t n = 0; n < group->path_count; n++)
			group->paths[n] = arena_dup(&notify->arena, request->groups[i].paths[n]);
		if (group->filter <= NOTIFY_SELECTED_DELAYED)
			notify->selected = group;
	}
	return notify;
}

/* ---- The selected mailbox ---- */

bool imap_notify_reports_selected(const struct imap_session *session, bool *ret_may_expunge)
{
	const struct notify_group *selected = session->notify ? session->notify->selected : NULL;
	*ret_may_expunge = selected && selected->filter == NOTIFY_SELECTED;
	return selected && selected->events;
}

bool imap_notify_silences_idle(const struct imap_session *session)
{
	return session->unwanted_events == NOTIFY_OF_MESSAGES;
}

static struct error *write_added(struct op *op, struct imap_session *session,
	const struct snapshot *now, const struct uid_set *added, struct slice items)
{
	struct fetch_request request;
	struct imap_args args = {0};
	struct message *rows;
	size_t count;
	args.line = args.rest = items;
	/* Above NOTIFY_ADDED_MAX new messages, the client must fetch them itself. */
	if (uid_set_size(added) > NOTIFY_ADDED_MAX)
		return NULL;
	TRY(imap_fetch_items(op, &args, &request));
	/* With CONDSTORE, the responses must include UID and MODSEQ (RFC 7162 3.2.4). */
	request.by_uid |= session->has_condstore;
	request.has_changed_since |= session->has_condstore;
	TRY(mailbox_messages(op, session->store, session->selected.owner, session->selected.id,
		added, &rows, &count));
	for (size_t i = 0; i < count && !session_output_is_full(session->session); i++) {
		struct fetch_message message = {.snapshot = now, .row = &rows[i]};
		uint32_t position;
		if (!snapshot_find(now, rows[i].uid, &position, &message.at))
			continue;
		message.sequence = position + 1;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(imap_fetch_write(op, session, &request, &message));
		arena_release(&op->arena, mark);
		session_flush(session->session);
	}
	return NULL;
}

void imap_notify_fetch(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct uid_set *added, struct slice items)
{
	if (!items.len || uid_set_is_empty(added))
		return;
	/* A failure is only logged: the client has seen EXISTS, and can fetch the messages
	 * itself. */
	struct error *err = write_added(op, session, now, added, items);
	if (err)
		log_warn(op, "imap-notify-fetch-failed", FIELD_ERROR(op, err));
}

void imap_notify_added(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct uid_set *added)
{
	const struct notify_group *selected = session->notify ? session->notify->selected : NULL;
	if (selected)
		imap_notify_fetch(op, session, now, added, selected->items);
}

/* ---- The other mailboxes ---- */

static bool is_below(struct slice path, struct slice parent)
{
	if (naming_config.has_inbox_prefix && slice_equal(parent, SLICE("INBOX")))
		return !path_is_reserved(path);
	return slice_equal(path, parent) || (path.len > parent.len && AT(path, parent.len) == '/' &&
						    slice_starts_with(path, parent));
}

static bool is_meant(
	const struct notify_group *group, const struct mailbox_status *status, bool is_own)
{
	switch (group->filter) {
	case NOTIFY_PERSONAL:
		return is_own;
	case NOTIFY_INBOXES:
		return slice_equal(status->path, SLICE("INBOX"));
	case NOTIFY_SUBSCRIBED:
		return status->is_subscribed;
	case NOTIFY_SUBTREE:
	case NOTIFY_MAILBOXES:
		for (size_t i = 0; i < group->path_count; i++)
			if (group->filter == NOTIFY_SUBTREE
					? is_below(status->path, group->paths[i])
					: slice_equal(status->path, group->paths[i]))
				return true;
		return false;
	case NOTIFY_SELECTED:
	case NOTIFY_SELECTED_DELAYED:
	default:
		return false;
	}
}

/* Returns the events of all groups that match the mailbox (RFC 5465 6). */
static unsigned events_of(
	const struct imap_notify *notify, const struct mailbox_status *status, bool is_own)
{
	unsigned events = 0;
	for (size_t i = 0; i < notify->group_count; i++)
		if (is_meant(&notify->groups[i], status, is_own))
			events |= notify->groups[i].events;
	return events;
}

static unsigned all_events(const struct imap_notify *notify)
{
	unsigned events = 0;
	for (size_t i = 0; notify && i < notify->group_count; i++)
		events |= notify->groups[i].events;
	return events;
}

bool imap_notify_wants_metadata(const struct imap_session *session)
{
	return all_events(session->notify) & (NOTIFY_MAILBOX_METADATA | NOTIFY_SERVER_METADATA);
}

bool imap_notify_means_metadata(
	const struct imap_session *session, const struct mailbox_status *status)
{
	if (!session->notify)
		return false;
	return status ? events_of(session->notify, status, true) & NOTIFY_MAILBOX_METADATA
		      : all_events(session->notify) & NOTIFY_SERVER_METADATA;
}

static int compare_known(const void *left, const void *right)
{
	const struct known *a = left;
	const struct known *b = right;
	return memcmp(&a->id, &b->id, sizeof(a->id));
}

static const struct known *find_known(const struct known *known, size_t count, struct mailbox_id id)
{
	const struct known wanted = {.id = id};
	return count ? bsearch(&wanted, known, count, sizeof(*known), compare_known) : NULL;
}

static struct known known_of(const struct mailbox_status *status, unsigned events)
{
	return (struct known){.id = status->id,
		.path = status->path,
		.uidnext = status->uidnext,
		.messages = status->messages,
		.unseen = status->unseen,
		.modseq = status->highest_modseq,
		.is_subscribed = status->is_subscribed,
		.has_children = status->has_children,
		.events = events};
}

static struct slice attributes_of(const struct mailbox_status *status)
{
	if (status->is_subscribed)
		return status->has_children ? SLICE("\\HasChildren \\Subscribed")
					    : SLICE("\\HasNoChildren \\Subscribed");
	return status->has_children ? SLICE("\\HasChildren") : SLICE("\\HasNoChildren");
}

/* "* LIST (\Subscribed) "/" new ("OLDNAME" ("old"))" (RFC 5465 5.4, RFC 9051 6.3.9.7) */
static void write_list(struct op *op, struct imap_session *session, struct slice attributes,
	struct slice path, struct slice old)
{
	struct buf *out = session->out;
	buf_printf(out, "* LIST (" SLICE_FMT ") \"%c\" ", SLICE_ARG(attributes), name_separator());
	imap_write_name(op, session, path);
	if (old.len) {
		buf_append(out, SLICE(" (\"OLDNAME\" ("));
		imap_write_name(op, session, old);
		buf_append(out, SLICE("))"));
	}
	buf_append(out, SLICE("\r\n"));
}

static void write_status(struct op *op, struct imap_session *session,
	const struct mailbox_status *status, bool has_counts, bool with_modseq)
{
	struct imap_status_items items =
		imap_status_items_of(has_counts ? SLICE("MESSAGES UIDNEXT UIDVALIDITY UNSEEN")
						: SLICE("UIDVALIDITY UNSEEN"));
	if (with_modseq)
		items.bits |= imap_status_items_of(SLICE("HIGHESTMODSEQ")).bits;
	imap_write_status(op, session, status, items, 0);
}

static bool is_selected(const struct imap_session *session, struct mailbox_id id)
{
	return session->state == IMAP_SELECTED && ID_EQUAL(id, session->selected.id);
}

static void report_messages(struct op *op, struct imap_session *session, const struct known *old,
	const struct known *new, const struct mailbox_status *status)
{
	static const struct known none = {.uidnext = 1};
	old = old ? old : &none;
	if (is_selected(session, new->id))
		return;
	bool has_counts = old->messages != new->messages || old->uidnext != new->uidnext;
	if (has_counts && (new->events &NOTIFY_MESSAGE_NEW))
		write_status(op, session, status, true, session->has_condstore);
	else if (!has_counts && old != &none && old->modseq != new->modseq &&
		 (new->events &NOTIFY_FLAG_CHANGE))
		write_status(op, session, status, false, session->has_condstore);
}

/* Splits "a/b/c" into "a/b" and "c". */
static struct slice split_path(struct slice path, struct slice *ret_name)
{
	size_t at = path.len;
	while (at > 0 && AT(path, at - 1) != '/')
		at--;
	*ret_name = slice_from(path, at);
	return slice_range(path, 0, at ? at - 1 : 0);
}

/* Was the mailbox renamed only as the child of a parent whose rename is reported? Then it gets no
 * response of its own (RFC 5465 5.4). */
static bool was_renamed_with_parent(const struct imap_notify *notify, const struct known *known,
	size_t count, const struct known *old, const struct known *new)
{
	struct slice old_name, new_name;
	struct slice from = split_path(old->path, &old_name);
	struct slice to = split_path(new->path, &new_name);
	if (!from.len || !slice_equal(old_name, new_name))
		return false;
	for (size_t i = 0; i < notify->known_count; i++) {
		const struct known *parent = &notify->known[i];
		if (!(parent->events & NOTIFY_MAILBOX_NAME) || !slice_equal(parent->path, from))
			continue;
		parent = find_known(known, count, parent->id);
		return parent && slice_equal(parent->path, to);
	}
	return false;
}

void imap_notify_leave(struct imap_session *session)
{
	struct imap_notify *notify = session->notify;
	for (size_t i = 0; notify && i < notify->known_count; i++) {
		struct known *known = &notify->known[i];
		if (!is_selected(session, known->id))
			continue;
		known->messages = snapshot_count(session->view->shown);
		known->uidnext = snapshot_uidnext(session->view->shown);
		known->modseq = imap_view_modseq(session->view);
		notify->has_left = true;
	}
}

bool imap_notify_has_left(const struct imap_session *session)
{
	return session->notify->has_left;
}

/* Reports one mailbox's changes. Gaining its first child or losing its last counts as a change. */
static void report_mailbox(struct op *op, struct imap_session *session, const struct known *old,
	const struct known *new, const struct mailbox_status *status, bool is_renamed)
{
	bool has_news = !old || is_renamed || old->has_children != new->has_children;
	/* Other groups may have matched the mailbox under its old name or subscription. */
	unsigned events = new->events | (old ? old->events : 0);
	if ((events & NOTIFY_MAILBOX_NAME) && has_news)
		write_list(op, session, attributes_of(status), new->path,
			is_renamed ? old->path : SLICE_NONE);
	else if ((events & NOTIFY_SUBSCRIPTION_CHANGE) &&
		 new->is_subscribed != (old && old->is_subscribed))
		write_list(op, session, attributes_of(status), new->path, SLICE_NONE);
	report_messages(op, session, old, new, status);
}

/* Reports a mailbox that no group matches any more: it was deleted, renamed or unsubscribed. */
static void report_unmatched(struct op *op, struct imap_session *session, const struct known *old,
	const struct mailbox_status *now)
{
	if (!now && (old->events & NOTIFY_MAILBOX_NAME))
		write_list(op, session, SLICE("\\NonExistent"), old->path, SLICE_NONE);
	else if (now && !slice_equal(now->path, old->path) && (old->events & NOTIFY_MAILBOX_NAME))
		write_list(op, session, attributes_of(now), now->path, old->path);
	else if (now && old->is_subscribed && !now->is_subscribed &&
		 (old->events & NOTIFY_SUBSCRIPTION_CHANGE))
		write_list(op, session, attributes_of(now), old->path, SLICE_NONE);
}

/* RFC 5465 5.8: an overflow acts like NOTIFY NONE. */
static void overflow(struct imap_session *session)
{
	metric_add(&overflows, 1);
	buf_append(session->out, SLICE("* OK [NOTIFICATIONOVERFLOW] Too many mailboxes; "
				       "notifications are now off\r\n"));
	imap_notify_end(session);
	session->unwanted_events = NOTIFY_OF_MESSAGES;
}

/* The current state of the mailboxes. */
struct look {
	struct mailbox_list list;
	struct known *known; /* the mailboxes that a group matches, sorted by id */
	size_t known_count;
};

static void add_seen(
	struct op *op, struct look *look, const struct mailbox_status *status, unsigned events)
{
	*ARENA_PUSH(&op->arena, look->list.items, look->list.count) = *status;
	if (events)
		*ARENA_PUSH(&op->arena, look->known, look->known_count) = known_of(status, events);
}

/* RFC 5465 5.9: a mailbox that may be looked up but not read gets only events about its name. */
static struct error *read_other(struct op *op, struct imap_session *session,
	const struct imap_mailbox_ref *other, const struct hash_map *subscribed, struct look *look)
{
	struct mailbox_list list;
	struct access_mailbox *access;
	TRY(imap_mailboxes_of(op, session, other, &list, &access));
	for (size_t i = 0; i < list.count; i++) {
		struct mailbox_status *status = &list.items[i];
		status->is_subscribed = hash_map_find(subscribed, status->path) != NULL;
		unsigned events = events_of(session->notify, status, false);
		if (!access_allows(&access[i], ACCESS_READ))
			events &= NOTIFY_MAILBOX_NAME | NOTIFY_SUBSCRIPTION_CHANGE;
		add_seen(op, look, status, events);
	}
	return NULL;
}

static struct error *read_others(
	struct op *op, struct imap_session *session, struct imap_notify *notify, struct look *look)
{
	struct slice *names;
	size_t count;
	struct hash_map subscribed = {0};
	struct error *err = NULL;
	if (!notify->other_count)
		return NULL;
	TRY(access_subscriptions(op, imap_principal(session), &names, &count));
	for (size_t i = 0; i < count; i++)
		hash_map_put(&subscribed, names[i], notify);
	for (size_t i = 0; i < notify->other_count && !err; i++)
		err = read_other(op, session, &notify->others[i], &subscribed, look);
	hash_map_done(&subscribed);
	return err;
}

/* *ret_fits becomes false if too many mailboxes match. Notifications have then been turned off. */
static struct error *read_mailboxes(struct op *op, struct imap_session *session,
	struct imap_notify *notify, struct look *ret_look, bool *ret_fits)
{
	struct mailbox_list own;
	*ret_look = (struct look){0};
	TRY(access_list(op, imap_principal(session), session->account, &own, NULL));
	for (size_t i = 0; i < own.count; i++)
		add_seen(op, ret_look, &own.items[i], events_of(notify, &own.items[i], true));
	TRY(read_others(op, session, notify, ret_look));
	if (ret_look->known_count)
		qsort(ret_look->known, ret_look->known_count, sizeof(struct known), compare_known);
	*ret_fits = ret_look->known_count <= NOTIFY_MAILBOXES_MAX;
	if (!*ret_fits)
		overflow(session);
	return NULL;
}

static void keep(struct imap_notify *notify, const struct known *known, size_t count)
{
	struct arena arena = {0};
	struct known *kept = ARENA_ARRAY(&arena, struct known, count + 1);
	for (size_t i = 0; i < count; i++) {
		kept[i] = known[i];
		kept[i].path = arena_dup(&arena, known[i].path);
	}
	arena_done(&notify->known_arena);
	notify->known_arena = arena;
	notify->known = kept;
	notify->known_count = count;
}

struct error *imap_notify_report(struct op *op, struct imap_session *session)
{
	struct imap_notify *notify = session->notify;
	struct look look;
	bool fits;
	TRY(read_mailboxes(op, session, notify, &look, &fits));
	if (!fits)
		return NULL;
	notify->has_left = false;
	for (size_t i = 0; i < notify->known_count; i++)
		if (!find_known(look.known, look.known_count, notify->known[i].id))
			report_unmatched(op, session, &notify->known[i],
				mailbox_list_find(&look.list, notify->known[i].id));
	for (size_t i = 0; i < look.list.count; i++) {
		const struct known *new =
			find_known(look.known, look.known_count, look.list.items[i].id);
		if (!new)
			continue;
		const struct known *old = find_known(notify->known, notify->known_count, new->id);
		bool is_renamed =
			old && !slice_equal(old->path, new->path) &&
			!was_renamed_with_parent(notify, look.known, look.known_count, old, new);
		report_mailbox(op, session, old, new, &look.list.items[i], is_renamed);
	}
	keep(notify, look.known, look.known_count);
	return NULL;
}

/* RFC 5465 3.1: reports \NoAccess for named mailboxes that may be looked up but not read. */
static struct error *report_no_access(
	struct op *op, struct imap_session *session, const struct notify_group *group)
{
	for (size_t i = 0; i < group->path_count; i++) {
		struct imap_found found;
		struct error *err = imap_find(op, session, group->paths[i], ACCESS_LIST, &found);
		if (err && err->kind != ERR_NOT_FOUND && err->kind != ERR_DENIED)
			return err;
		if (!err && !access_allows(&found.access, ACCESS_READ))
			write_list(op, session, SLICE("\\NoAccess"), found.status.path, SLICE_NONE);
	}
	return NULL;
}

/* Subscribes to another user's account before its mailboxes are read, so that no change is missed.
 * *ret_fits becomes false if there are too many users. */
static void add_other(struct imap_session *session, struct imap_notify *notify,
	const struct imap_mailbox_ref *place, bool *ret_fits)
{
	if (imap_is_own(session, place->account) || imap_notify_watches(session, place->account))
		return;
	*ret_fits = notify->other_count < NOTIFY_OTHERS_MAX;
	if (!*ret_fits)
		return;
	if (!notify->others)
		notify->others =
			ARENA_ARRAY(&notify->arena, struct imap_mailbox_ref, NOTIFY_OTHERS_MAX);
	notify->others[notify->other_count++] = (struct imap_mailbox_ref){
		.account = place->account, .prefix = arena_dup(&notify->arena, place->prefix)};
	session_watch(session->session, ID_SLICE(place->account));
}

/* Resolves a name from the request, and replaces it by its canonical form. The root of the other
 * users' namespace stands for all users who share a mailbox. */
static struct error *add_named(struct op *op, struct imap_session *session,
	struct imap_notify *notify, struct slice *inout_name, bool is_subtree, bool *ret_fits)
{
	struct imap_mailbox_ref place;
	if (is_subtree &&
		slice_equal(*inout_name, slice_from_cstr(sharing_config.other_users_root))) {
		struct imap_mailbox_ref *sharers;
		size_t count;
		TRY(imap_sharers(op, session, &sharers, &count));
		for (size_t i = 0; i < count && *ret_fits; i++)
			add_other(session, notify, &sharers[i], ret_fits);
		return NULL;
	}
	struct error *err = imap_resolve_mailbox(op, session, *inout_name, &place);
	if (err && err->kind == ERR_NOT_FOUND)
		return NULL;
	TRY(err);
	if (place.prefix.len) {
		struct buf name = buf_in(&notify->arena);
		buf_append(&name, place.prefix);
		buf_append(&name, place.path);
		*inout_name = buf_as_slice(&name);
		inout_name->len -= !place.path.len;
	}
	add_other(session, notify, &place, ret_fits);
	return NULL;
}

static struct error *add_subscribed(
	struct op *op, struct imap_session *session, struct imap_notify *notify, bool *ret_fits)
{
	struct slice *names;
	size_t count;
	TRY(access_subscriptions(op, imap_principal(session), &names, &count));
	for (size_t i = 0; i < count && *ret_fits; i++)
		TRY(add_named(op, session, notify, &names[i], false, ret_fits));
	return NULL;
}

/* Finds the other users whose mailboxes the groups name. */
static struct error *add_others(
	struct op *op, struct imap_session *session, struct imap_notify *notify, bool *ret_fits)
{
	*ret_fits = true;
	for (size_t i = 0; i < notify->group_count; i++) {
		struct notify_group *group = &notify->groups[i];
		if (group->filter == NOTIFY_SUBSCRIBED)
			TRY(add_subscribed(op, session, notify, ret_fits));
		for (size_t n = 0; n < group->path_count && *ret_fits; n++)
			TRY(add_named(op, session, notify, &group->paths[n],
				group->filter == NOTIFY_SUBTREE, ret_fits));
	}
	if (!*ret_fits)
		overflow(session);
	return NULL;
}

/* Records the mailboxes' initial state, and reports it only if the request has STATUS. FlagChange
 * then implies HIGHESTMODSEQ, whether CONDSTORE is enabled or not (RFC 5465 3.1). */
static struct error *begin(
	struct op *op, struct imap_session *session, struct imap_notify *notify, bool wants_status)
{
	struct look look;
	bool fits;
	TRY(add_others(op, session, notify, &fits));
	if (fits)
		TRY(read_mailboxes(op, session, notify, &look, &fits));
	if (!fits)
		return NULL;
	for (size_t i = 0; wants_status && i < look.list.count; i++) {
		const struct mailbox_status *status = &look.list.items[i];
		const struct known *known = find_known(look.known, look.known_count, status->id);
		if (known && !is_selected(session, status->id) &&
			(known->events & NOTIFY_OF_MESSAGES))
			write_status(op, session, status, true,
				session->has_condstore || (known->events & NOTIFY_FLAG_CHANGE));
	}
	for (size_t i = 0; i < notify->group_count; i++)
		TRY(report_no_access(op, session, &notify->groups[i]));
	keep(notify, look.known, look.known_count);
	return NULL;
}

/* NOTIFY (RFC 5465 3.1) */
IMAP_HANDLER(imap_notify)
{
	struct notify_request *request = ARENA_NEW(&op->arena, struct notify_request);
	TRY(imap_notify_parse(op, args, request));
	imap_notify_end(session);
	/* First report everything pending, whatever the new request asks for. */
	if (session->state == IMAP_SELECTED)
		TRY(imap_sync(op, session, true));
	if (session->state == IMAP_SELECTED)
		imap_report_held_back(session);
	session->unwanted_events = NOTIFY_OF_MESSAGES;
	if (request->is_none)
		return NULL;
	session->notify = notify_new(request);
	if (session->notify->selected)
		session->unwanted_events &= ~session->notify->selected->events;
	if (!session->has_metadata)
		session->metadata_reported =
			MAX_OF(session->metadata_reported, clock_realtime_us());
	/* Subscribe before the mailboxes are read, so that no change falls between the two. */
	session_watch(session->session, ID_SLICE(session->account));
	struct error *err = begin(op, session, session->notify, request->wants_status);
	if (err)
		imap_notify_end(session);
	return err;
}
