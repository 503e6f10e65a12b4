/* The route that searches the mail log by sender, recipient and subject. Each matching event is
 * described in a sentence, to which admin_mail_history.c adds what happened to a filed message
 * later. A caller who is restricted to some domains gets only the events of those domains, without
 * the fields that are private to others. */

#include <stdlib.h>

#include "users/activity/mail_log.h"
#include "users/activity/recorder.h"
#include "users/directory/addresses/rewriting.h"
#include "format/text/charset.h"
#include "admin/mail/admin_mail_history.h"
#include "mail/store/store.h"
#include "admin/admin_login.h"
#include "admin/admin_view.h"

/* These names are in the order of enum mail_outcome. The last name replaces an outcome that the
 * caller may not see. */
static const char *const outcomes[] = {"refused", "deferred", "quarantined", "discarded", "filed",
	"junk", "redirected", "queued", "delayed", "sent", "bounced", "accepted", NULL};
#define MAIL_ACCEPTED MAIL_OUTCOME_COUNT

/* The log keeps only the start of a long subject, so only the start of a search can match. */
#define NEEDLE_MAX 300

static const struct admin_field search_query[] = {
	{"sender", ADMIN_TEXT,
		"Part of the envelope sender, the From field, the login or the client's address",
		ADMIN_OPTIONAL, 1, 320},
	{"recipient", ADMIN_TEXT, "Part of the recipient, as given or after rewriting",
		ADMIN_OPTIONAL, 1, 320},
	{"subject", ADMIN_TEXT, "Part of the subject or the Message-ID", ADMIN_OPTIONAL, 1, 4000},
	{"since_us", ADMIN_NUMBER, "Only from this time on, in microseconds since 1970",
		ADMIN_OPTIONAL},
	{"until_us", ADMIN_NUMBER, "Only before this time", ADMIN_OPTIONAL},
	{"domain", ADMIN_TEXT, "Only what an administrator of this domain may see", ADMIN_OPTIONAL,
		1, 255},
	{0},
};
static const struct admin_field event_fields[] = {
	{"at_us", ADMIN_TIME, "When it happened"},
	{"mail", ADMIN_UUID, "The id that v1/trace takes"},
	{"sender", ADMIN_TEXT, "The envelope sender; empty for a bounce"},
	{"author", ADMIN_TEXT,
		"The From field; empty, like the next two, if the mail was refused before its "
		"content"},
	{"subject", ADMIN_TEXT, "The subject"},
	{"message_id", ADMIN_TEXT, "The Message-ID"},
	{"recipient", ADMIN_TEXT,
		"The recipient as given; empty if the mail was refused before it had one"},
	{"target", ADMIN_TEXT, "The address that it led to; empty if the caller may not see it"},
	{"client_address", ADMIN_TEXT, "The client's IP address; empty for a step of the queue"},
	{"login", ADMIN_TEXT, "The user who submitted or redirected the mail"},
	{"outcome", ADMIN_TEXT, "What happened", .choices = outcomes},
	{"repository", ADMIN_TEXT, "The repository of quarantined mail", ADMIN_OPTIONAL},
	{"spam_score", ADMIN_REAL, "The score of the spam filter", ADMIN_OPTIONAL},
	{"spam_reasons", ADMIN_TEXT, "The filter's rules that weighed most", ADMIN_OPTIONAL},
	{"allowable_sender", ADMIN_TEXT,
		"The From address, unless it is allowed already or is known to be unauthenticated",
		ADMIN_OPTIONAL},
	{"text", ADMIN_TEXT,
		"The same in words, with the reason, and who has since moved or deleted the "
		"message"},
	{0},
};
static const struct admin_field events_fields[] = {
	{"events", ADMIN_LIST, "Newest first. A page may be empty and still have a next",
		.fields = event_fields},
	{0},
};

struct finding {
	struct admin_request *request;
	struct arena *arena;
	struct slice sender, recipient, subject; /* case-folded */
	struct admin_view view;
	size_t limit;
	json_t *events;
	struct arena *kept; /* an arena for `filed`, which must outlast each page of the log */
	struct filed_mail *filed;
	size_t filed_count;
};

static bool is_in(struct slice address, struct slice domains)
{
	return slice_find_char(address, '@') < address.len && domain_set_has(domains, address);
}

/* Returns true if an address in the caller's domains forwards to the event's target. The recipient
 * is resolved again, because the log does not record whose forward was followed, and an alias may
 * lead to a forward in another domain. */
static bool is_own_forward(const struct finding *f, const struct mail_event *event)
{
	struct admin_request *request = f->request;
	struct resolve_step *steps;
	size_t count;
	struct error *err = account_explain(
		&request->op, request->context->accounts, event->recipient, &steps, &count);
	if (error_is_temporary(err))
		request->warning = "the targets of some forwards cannot be shown now";
	for (size_t i = 0; !err && i < count; i++)
		if (is_in(steps[i].address, f->view.domains) &&
			slice_equal_nocase(steps[i].result, event->target))
			return true;
	return false;
}

static bool has_tenant_ids(const struct mail_event *event)
{
	return !uuid_is_nil(event->tenants.user) || !uuid_is_nil(event->tenants.recipient) ||
	       !uuid_is_nil(event->tenants.target);
}

/* Returns true if `address`, whose tenant the event gives as `recorded`, belongs to the caller. An
 * event without any tenant id belongs to the operator. */
static bool is_own(struct finding *f, uint64_t at_us, const struct mail_event *event,
	struct uuid recorded, struct slice address, bool has_account)
{
	if (uuid_is_nil(recorded) && (has_tenant_ids(event) || f->view.name.len))
		return false;
	return slice_find_char(address, '@') < address.len &&
	       admin_view_has(&f->view, recorded, address, at_us, has_account);
}

/* Returns true if the event names a drop list that belongs to another domain. The caller may see
 * such a refusal, but must not learn who has blocked the sender. */
static bool names_foreign_drop_list(const struct finding *f, const struct mail_event *event)
{
	struct slice owner;
	return mail_event_names_drop_list(event, &owner) &&
	       !slice_equal(owner, SLICE(DROP_LIST_OF_SERVER)) &&
	       !domain_set_has(f->view.domains, owner);
}

/* Removes from an event what a restricted caller may not see, and returns false if nothing may be
 * shown. The sender does not make an event the caller's, because anyone can forge a sender. What
 * happens to the mail in another local domain is private to that domain. */
static bool confine(struct finding *f, uint64_t at_us, struct mail_event *event)
{
	const bool is_outside = uuid_is_nil(event->account);
	if (names_foreign_drop_list(f, event))
		event->place = SLICE("");
	if (is_own(f, at_us, event, event->tenants.target, event->target, !is_outside))
		return true;

	const bool is_to_them =
		is_own(f, at_us, event, event->tenants.recipient, event->recipient, false);
	if (is_to_them && is_outside) {
		if (!is_own_forward(f, event))
			event->target = event->place = event->reason = SLICE("");
		return true;
	}
	if (!is_to_them && !is_own(f, at_us, event, event->tenants.user, event->user, true))
		return false;
	if (is_outside && slice_equal(event->recipient, event->target) &&
		event->outcome != MAIL_QUARANTINED)
		return true;
	if (event->outcome != MAIL_REFUSED && event->outcome != MAIL_DEFERRED &&
		event->outcome != MAIL_BOUNCED)
		event->outcome = MAIL_ACCEPTED;
	event->target = event->recipient;
	event->place = event->reason = SLICE("");
	event->message = (struct uuid){0};
	event->spam_score = event->author_address = SLICE("");
	return true;
}

static bool has(struct arena *arena, struct slice needle, const struct slice *texts, size_t count)
{
	for (size_t i = 0; needle.len && i < count; i++)
		if (utf8_contains(arena, texts[i], needle))
			return true;
	return !needle.len;
}

static bool matches(const struct finding *f, const struct mail_event *event)
{
	const struct slice senders[] = {event->sender, event->author, event->user, event->client};
	const struct slice recipients[] = {event->recipient, event->target};
	const struct slice subjects[] = {event->subject, event->message_id};
	return has(f->arena, f->sender, senders, ARRAY_SIZE(senders)) &&
	       has(f->arena, f->recipient, recipients, ARRAY_SIZE(recipients)) &&
	       has(f->arena, f->subject, subjects, ARRAY_SIZE(subjects));
}

static void describe_score(struct buf *out, const struct mail_event *event)
{
	buf_printf(out, ". Spam score " SLICE_FMT, SLICE_ARG(event->spam_score));
	if (event->spam_reasons.len)
		buf_printf(out, " (" SLICE_FMT ")", SLICE_ARG(event->spam_reasons));
	if (event->author_standing == AUTHOR_ALLOWED)
		buf_printf(out, ". The sender is on an allow list");
	else if (event->author_standing == AUTHOR_UNPROVEN && event->outcome != MAIL_FILED)
		buf_printf(out, ". No allow list applies, because neither SPF nor DKIM vouches for "
				"the From address");
}

static void add_spam_fields(struct arena *arena, json_t *json, const struct mail_event *event)
{
	if (event->author_address.len && event->author_standing == AUTHOR_ORDINARY)
		json_object_set_new(
			json, "allowable_sender", admin_json_text(event->author_address));
	if (!event->spam_score.len)
		return;
	json_object_set_new(
		json, "spam_score", json_real(strtod(arena_cstr(arena, event->spam_score), NULL)));
	json_object_set_new(json, "spam_reasons", admin_json_text(event->spam_reasons));
}

static struct slice sentence_of(struct arena *arena, const struct mail_event *event)
{
	static const struct {
		const char *words, *before_place;
	} forms[] = {
		[MAIL_REFUSED] = {"Refused", " by the rule "},
		[MAIL_DEFERRED] = {"Refused for now, so that the sender tries again",
			", by the rule "},
		[MAIL_QUARANTINED] = {"Set aside", " in the repository "},
		[MAIL_DISCARDED] = {"Discarded", " by "},
		[MAIL_FILED] = {"Filed", " in "},
		[MAIL_FILED_AS_JUNK] = {"Taken for spam, and filed", " in "},
		[MAIL_REDIRECTED] = {"Redirected by the user's Sieve script, without a copy"},
		[MAIL_QUEUED] = {"Queued"},
		[MAIL_DELAYED] = {"Delayed, and will be tried again", ", at "},
		[MAIL_SENT] = {"Delivered", " to the server "},
		[MAIL_BOUNCED] = {"Failed for good", " at "},
		[MAIL_ACCEPTED] = {"Accepted by another domain on this server"},
	};
	struct buf out = buf_in(arena);
	if (event->recipient.len && !event->target.len)
		buf_printf(&out, "Forwarded. ");
	else if (!slice_equal_nocase(event->target, event->recipient))
		buf_printf(&out, "%s " SLICE_FMT ". ",
			uuid_is_nil(event->account) ? "Forwarded to" : "Passed on to",
			SLICE_ARG(event->target));
	buf_printf(&out, "%s", forms[event->outcome].words);
	if (event->place.len && forms[event->outcome].before_place)
		buf_printf(&out, "%s" SLICE_FMT, forms[event->outcome].before_place,
			SLICE_ARG(event->place));
	if (event->reason.len)
		buf_printf(&out, ": " SLICE_FMT, SLICE_ARG(event->reason));
	if (event->spam_score.len)
		describe_score(&out, event);
	return buf_as_slice(&out);
}

/* The subject of a mail to an administrator with more rights than the caller is hidden, because it
 * may contain a code that gives those rights. */
static void hide_subject_if_outranked(struct finding *f, struct mail_event *event)
{
	struct error *err = is_in(event->target, f->view.domains)
				    ? admin_may_read_mail_of(f->request, event->target)
				    : NULL;
	if (err && err->kind != ERR_DENIED)
		f->request->warning = "some subjects cannot be shown now";
	if (err)
		event->subject = SLICE("");
}

static bool take_event(void *context, uint64_t at_us, struct mail_event *event)
{
	struct finding *f = context;
	/* The event is matched again after fields were hidden, so that a search cannot match a
	 * hidden field. */
	if (!matches(f, event) || (f->view.domains.len && !confine(f, at_us, event)))
		return true;
	hide_subject_if_outranked(f, event);
	if (f->view.domains.len && !matches(f, event))
		return true;
	json_t *json = json_pack("{s:I, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:s, s:o}",
		"at_us", (json_int_t)at_us, "mail", uuid_text(f->arena, event->mail), "sender",
		admin_json_text(event->sender), "author", admin_json_text(event->author), "subject",
		admin_json_text(event->subject), "message_id", admin_json_text(event->message_id),
		"recipient", admin_json_text(event->recipient), "target",
		admin_json_text(event->target), "client_address", admin_json_text(event->client),
		"login", admin_json_text(event->user), "outcome", outcomes[event->outcome], "text",
		admin_json_text(sentence_of(f->arena, event)));
	if (event->outcome == MAIL_QUARANTINED && event->place.len)
		json_object_set_new(json, "repository", admin_json_text(event->place));
	add_spam_fields(f->arena, json, event);
	json_array_append_new(f->events, json);
	if (!uuid_is_nil(event->message))
		*ARENA_PUSH(f->kept, f->filed, f->filed_count) =
			(struct filed_mail){{event->account}, {event->message}, at_us, json};
	return json_array_size(f->events) < f->limit;
}

/* Strips the display name, because users paste addresses such as "Ann <ann@example.net>". */
static struct slice without_name(struct slice text)
{
	const size_t open = slice_find_char(text, '<'), close = slice_find_char(text, '>');
	return open + 1 < close && close < text.len ? slice_range(text, open + 1, close) : text;
}

static struct slice needle_of(struct admin_request *request, struct slice given)
{
	given = slice_truncate_utf8(slice_trim(given), NEEDLE_MAX);
	return given.len ? utf8_fold(&request->op.arena, given) : given;
}

static struct error *search(struct admin_request *request)
{
	struct op *op = &request->op;
	struct admin_page page = admin_page_begin(request);
	json_auto_t *events = page.items;
	AUTO_OP(keeper, "mail log");
	struct finding f = {request, &op->arena,
		needle_of(request, without_name(admin_argument(request, "sender"))),
		needle_of(request, without_name(admin_argument(request, "recipient"))),
		needle_of(request, admin_argument(request, "subject")), .limit = page.limit, events,
		&keeper.arena};
	struct mail_search query = {admin_number_argument(request, "since_us"),
		admin_number_argument(request, "until_us"), take_event, &f};
	TRY(admin_view_open(request, admin_argument(request, "domain"), &f.view));
	if (page.after.len && !uuid_parse(page.after, &query.position))
		return op_fail(op, ERR_INVALID, "\"after\" must be the \"next\" of a response");
	TRY(mail_log_search(op, mail_store_engine(request->context->store), &query));
	admin_add_mail_history(request, f.filed, f.filed_count);
	uint64_t unlogged = 0;
	if (!page.after.len)
		TRY(mail_log_count_unlogged(
			op, mail_store_engine(request->context->store), &query, &unlogged));
	if (unlogged)
		request->warning = "the mail log of this period is incomplete: the busiest senders "
				   "exceeded their part of an hour's entries";
	if (!activity_config.logs_mail)
		request->warning = "activity.mail_log is off, so new mail is not recorded";
	request->answer = json_pack("{s:O, s:s?}", "events", events, "next",
		uuid_is_nil(query.position) ? NULL : uuid_text(&op->arena, query.position));
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/mail-log", ADMIN_OPERATE, ADMIN_QUERY_DOMAIN, 200, search, "Finds out what happened to the mail of the last 30 days", search_query, NULL, events_fields, NULL, true, .is_audited = true},
};
/* clang-format on */
const struct admin_routes admin_mail_log_routes = ADMIN_ROUTES(routes);
