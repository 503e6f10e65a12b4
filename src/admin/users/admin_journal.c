/* The route that shows who changed what in an account. */

#include <stdlib.h>

#include "users/access/access.h"
#include "admin/admin_private.h"
#include "users/access/sharing.h"
#include "mail/store/follow.h"
#include "mail/undo/journal.h"

#define DEFAULT_LIMIT 100

static const struct admin_field journal_query[] = {
	{"since_us", ADMIN_TIME, "Changes at or after this time", ADMIN_OPTIONAL},
	{"until_us", ADMIN_TIME, "Changes before this time", ADMIN_OPTIONAL},
	{"by", ADMIN_TEXT,
		"A login, the name of an app password or token, a protocol, an IP address, a task, "
		"or a kind of actor",
		ADMIN_OPTIONAL, 1, 320},
	{"mailbox", ADMIN_TEXT, "Changes in this folder or below it", ADMIN_OPTIONAL, 1, 1000},
	{"subject", ADMIN_TEXT, "Changes of messages with these words in the subject or sender",
		ADMIN_OPTIONAL, 1, 1000},
	{"limit", ADMIN_NUMBER, "About so many events; default 100", ADMIN_OPTIONAL, 1, 10000},
	{0},
};
static const struct admin_field actor_fields[] = {
	{"kind", ADMIN_TEXT, "Who or what it is", .choices = actor_kind_names},
	{"name", ADMIN_TEXT, "The login, the administrator's token, or the kind of task"},
	{"credential", ADMIN_TEXT, "The name of the app password or token, or the task's id"},
	{"protocol", ADMIN_TEXT, "The protocol"},
	{"address", ADMIN_TEXT, "The client's IP address"},
	{"text", ADMIN_TEXT, "All of that in words"},
	{0},
};
static const struct admin_field title_fields[] = {
	{"subject", ADMIN_TEXT, "Subject"}, {"from", ADMIN_TEXT, "From"}, {0}};
static const struct admin_field event_fields[] = {
	{"at_us", ADMIN_TIME, "When it happened"},
	{"account", ADMIN_TEXT, "The owner of the folder"},
	{"actor", ADMIN_OBJECT, "Who did it", .fields = actor_fields},
	{"action", ADMIN_TEXT, "What kind of change it is", .choices = journal_action_names},
	{"mailbox", ADMIN_TEXT, "The folder, as it was called then"},
	{"target", ADMIN_TEXT, "The target of a move, or the new name of a folder"},
	{"count", ADMIN_NUMBER, "Number of messages"},
	{"messages", ADMIN_LIST, "The first few that the server still has", .fields = title_fields},
	{"text", ADMIN_TEXT, "The change in words"},
	{0},
};
static const struct admin_field journal_fields[] = {
	{"events", ADMIN_LIST, "The newest first", .fields = event_fields},
	{"has_more", ADMIN_BOOL,
		"Whether there may be earlier ones; use the last time as until_us"},
	{"log_begins_us", ADMIN_TIME, "Changes up to this time are no longer in the log",
		ADMIN_NULLABLE},
	{0},
};

struct owned_event {
	const struct journal_event *event;
	struct slice owner;
	size_t position;
};

struct listing {
	struct owned_event *events;
	size_t count;
	uint64_t complete_from; /* every account's events from this time on are in the list */
};

static void add_page(
	struct op *op, struct listing *listing, const struct journal_page *page, struct slice owner)
{
	for (size_t i = 0; i < page->count; i++) {
		const struct owned_event owned = {&page->events[i], owner, listing->count};
		*ARENA_PUSH(&op->arena, listing->events, listing->count) = owned;
	}
	if (page->has_more)
		listing->complete_from =
			MAX_OF(listing->complete_from, page->events[page->count - 1].at_us);
}

/* Adds the changes that the user has made in the shared folders of the account `owner`. */
static struct error *add_guest_events(struct admin_request *request, const struct user_info *user,
	struct account_id owner, struct journal_filter filter, struct listing *listing)
{
	struct op *op = &request->op;
	const struct principal who = {
		user->account, request->context->store, request->context->accounts};
	struct account_status facts;
	struct journal_page page;
	struct acl_user guest;
	TRY(account_status_get(op, who.store, owner, &facts));
	if (!request->is_self_service && admin_may_see(request, facts.address))
		return NULL;
	TRY(access_acl_user(op, who, owner, &guest));
	filter.guest = &guest;
	filter.guest_login = user->address;
	TRY(account_journal(op, who.store, owner, &filter, &page));
	add_page(op, listing, &page, facts.address);
	return NULL;
}

static struct error *add_shared_folders(struct admin_request *request, const struct user_info *user,
	const struct journal_filter *filter, struct listing *listing)
{
	const struct principal who = {
		user->account, request->context->store, request->context->accounts};
	struct account_id *owners;
	size_t count;
	TRY(access_sharers(&request->op, who, &owners, &count));
	for (size_t i = 0; i < count; i++) {
		struct error *err = add_guest_events(request, user, owners[i], *filter, listing);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

static int newest_first(const void *left, const void *right)
{
	const struct owned_event *a = left, *b = right;
	if (a->event->at_us != b->event->at_us)
		return a->event->at_us < b->event->at_us ? 1 : -1;
	return a->position < b->position ? -1 : 1;
}

static json_t *actor_json(struct arena *arena, const struct actor *actor)
{
	return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o}", "kind", actor_kind_names[actor->kind],
		"name", admin_json_text(actor->name), "credential",
		admin_json_text(actor->credential), "protocol", admin_json_text(actor->protocol),
		"address", admin_json_text(actor->address), "text",
		admin_json_text(slice_from_cstr(actor_text(arena, actor))));
}

static json_t *event_json(struct arena *arena, const struct owned_event *owned)
{
	const struct journal_event *event = owned->event;
	json_t *titles = json_array();
	for (size_t i = 0; i < event->title_count; i++)
		json_array_append_new(
			titles, json_pack("{s:o, s:o}", "subject",
					admin_json_text(event->titles[i].subject), "from",
					admin_json_text(event->titles[i].from)));
	return json_pack("{s:I, s:o, s:o, s:s, s:o, s:o, s:I, s:o, s:o}", "at_us",
		(json_int_t)event->at_us, "account", admin_json_text(owned->owner), "actor",
		actor_json(arena, &event->actor), "action", event->action, "mailbox",
		admin_json_text(event->folder), "target", admin_json_text(event->target), "count",
		(json_int_t)event->message_count, "messages", titles, "text",
		admin_json_text(slice_from_cstr(event->text)));
}

static struct error *get_journal(struct admin_request *request)
{
	struct op *op = &request->op;
	const uint64_t limit = admin_number_argument(request, "limit");
	struct journal_filter filter = {.since_us = admin_number_argument(request, "since_us"),
		.until_us = admin_number_argument(request, "until_us"),
		.by = admin_argument(request, "by"),
		.folder = admin_folder_path(request, admin_argument(request, "mailbox")),
		.subject = admin_argument(request, "subject"),
		.viewer = request->is_self_service ? request->caller.name : SLICE_NONE,
		.limit = limit ? limit : DEFAULT_LIMIT};
	struct user_info user = {.address = request->parts[2]};
	struct listing listing = {0};
	struct journal_page own;
	/* An account id is accepted, so that the journal of a removed user can be read. */
	const bool is_id = uuid_parse(user.address, &user.account.uuid);
	if (!is_id)
		TRY(admin_path_user(request, &user));
	TRY(account_journal(op, request->context->store, user.account, &filter, &own));
	add_page(op, &listing, &own, user.address);
	if (!is_id)
		TRY(add_shared_folders(request, &user, &filter, &listing));
	if (listing.count)
		qsort(listing.events, listing.count, sizeof(*listing.events), newest_first);
	json_t *events = json_array();
	for (size_t i = 0;
		i < listing.count && listing.events[i].event->at_us >= listing.complete_from; i++)
		json_array_append_new(events, event_json(&op->arena, &listing.events[i]));
	request->answer = json_pack("{s:o, s:b, s:o}", "events", events, "has_more",
		listing.complete_from != 0, "log_begins_us",
		own.begins_us ? json_integer((json_int_t)own.begins_us) : json_null());
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{account}/journal", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, get_journal, "Lists who changed what in an account, and what its user changed in shared folders", journal_query, NULL, journal_fields, .is_audited = true},
};
/* clang-format on */
const struct admin_routes admin_journal_routes = ADMIN_ROUTES(routes);
