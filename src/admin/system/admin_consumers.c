/* Routes for the consumers of account logs, their dead letters, storage usage and the bus. Dead
 * letters can be redelivered or deleted singly, or all at once by a filter. A request for many dead
 * letters works for a limited time, and returns a cursor with which the client continues. */

#include "base/clock.h"
#include "base/metric.h"
#include "storage/bus/bus.h"
#include "events/consumer/consumer.h"
#include "events/consumer/usage.h"
#include "admin/admin_private.h"
#include "mail/model/log_entry.h"

/* The time budget of a request that acts on many dead letters. The next request continues. */
#define GROUP_NS (5 * NS_PER_S)
#define GROUP_PAGE 100

static const struct admin_field consumer_fields[] = {
	{"name", ADMIN_TEXT, "The name"},
	{"waiting", ADMIN_NUMBER, "Accounts with pending events, as known to this node"},
	{"retrying", ADMIN_NUMBER, "Accounts whose next event failed"},
	{"oldest_ms", ADMIN_NUMBER, "Age of the oldest pending account"},
	{"dead_letters", ADMIN_NUMBER, "Events that became dead letters"},
	{"done", ADMIN_NUMBER, "Events processed by this node"},
	{"failures", ADMIN_NUMBER, "Failed attempts on this node"},
	{"gaps", ADMIN_NUMBER,
		"Accounts where events were missed because the log no longer reached the cursor"},
	{0},
};
static const struct admin_field consumers_fields[] = {
	{"consumers", ADMIN_LIST, "The consumers on this node", .fields = consumer_fields}, {0}};
#define LETTER_FIELDS                                                                             \
	{"id", ADMIN_TEXT, "The name"}, {"consumer", ADMIN_TEXT, "The consumer"},                 \
		{"account", ADMIN_UUID, "The account"},                                           \
		{"address", ADMIN_TEXT, "The address at that time"},                              \
		{"modseq", ADMIN_NUMBER,                                                          \
			"The MODSEQ of the event's commit, or the message's arrival time "        \
			"in microseconds"},                                                       \
		{"operation", ADMIN_UUID,                                                         \
			"The operation of the commit; null if this is not an event",              \
			ADMIN_NULLABLE},                                                          \
		{"message", ADMIN_UUID, "The message missing from the search index, or null",     \
			ADMIN_NULLABLE},                                                          \
		{"mailbox", ADMIN_TEXT, "Its mailbox, by the name at that time", ADMIN_NULLABLE}, \
		{"uid", ADMIN_NUMBER, "Its UID in that mailbox", ADMIN_NULLABLE},                 \
		{"attempts", ADMIN_NUMBER, "Number of attempts"},                                 \
		{"first_failed_us", ADMIN_TIME, "Time of the first failure"},                     \
		{"failed_us", ADMIN_TIME, "Time of the last failure"},                            \
	{                                                                                         \
		"error", ADMIN_TEXT, "The last error"                                             \
	}
static const struct admin_field letter_fields[] = {LETTER_FIELDS, {0}};
static const struct admin_field letters_fields[] = {
	{"dead_letters", ADMIN_LIST, "Oldest day first", .fields = letter_fields}, {0}};
static const char *const changes[] = {"came", "flags", "left", "mailbox", NULL};
static const struct admin_field change_fields[] = {
	{"change", ADMIN_TEXT, "The kind of change", .choices = changes},
	{"mailbox", ADMIN_UUID, "Where"},
	{"uids", ADMIN_TEXT, "The affected messages"},
	{0},
};
static const struct admin_field letter_whole_fields[] = {
	LETTER_FIELDS,
	{"changes", ADMIN_LIST, "The commit's changes; empty if this is not an event",
		.fields = change_fields},
	{0},
};
static const struct admin_field filter_fields[] = {
	{"consumer", ADMIN_TEXT, "Only this consumer", ADMIN_OPTIONAL, 1, CONSUMER_NAME_MAX},
	{"domain", ADMIN_TEXT, "Only accounts in this domain", ADMIN_OPTIONAL, 1, 320},
	{"address", ADMIN_TEXT, "Only this account", ADMIN_OPTIONAL, 1, 320},
	{0},
};
static const struct admin_field group_fields[] = {
	{"consumer", ADMIN_TEXT, "Only this consumer", ADMIN_OPTIONAL, 1, CONSUMER_NAME_MAX},
	{"domain", ADMIN_TEXT, "Only accounts in this domain", ADMIN_OPTIONAL, 1, 320},
	{"address", ADMIN_TEXT, "Only this account", ADMIN_OPTIONAL, 1, 320},
	{"after", ADMIN_TEXT, "The \"next\" of the previous response", ADMIN_OPTIONAL, 1, 320},
	{"limit", ADMIN_NUMBER, "At most this many dead letters", ADMIN_OPTIONAL, 1, INT32_MAX},
	{0},
};
static const struct admin_field redelivered_fields[] = {
	{"redelivered", ADMIN_NUMBER, "Dead letters that were redelivered and deleted"},
	{"failed", ADMIN_NUMBER, "Dead letters that failed again and were kept"},
	{"next", ADMIN_TEXT, "Cursor for the next request; null if there are no more",
		ADMIN_NULLABLE},
	{0},
};
static const struct admin_field deleted_fields[] = {
	{"deleted", ADMIN_NUMBER, "Dead letters deleted"},
	{"next", ADMIN_TEXT, "Cursor for the next request; null if there are no more",
		ADMIN_NULLABLE},
	{0},
};
static const struct admin_field usage_domain_fields[] = {
	{"domain", ADMIN_TEXT, "The name"},
	{"accounts", ADMIN_NUMBER, "Accounts that contain mail"},
	{"messages", ADMIN_NUMBER, "Total over all accounts"},
	{"bytes", ADMIN_NUMBER, "Total over all accounts"},
	{0},
};
static const struct admin_field usage_fields[] = {
	{"domains", ADMIN_LIST, "The most recent counts, which lag by usage.delay",
		.fields = usage_domain_fields},
	{0}};
static const struct admin_field usage_query_fields[] = {
	{"domain", ADMIN_TEXT, "Only this domain", ADMIN_OPTIONAL, 1, 320}, {0}};
static const struct admin_field bus_fields[] = {
	{"kind", ADMIN_TEXT, "The kind of event bus"},
	{"reaches_others", ADMIN_BOOL, "Whether it reaches other processes"},
	{"connected", ADMIN_BOOL, "Whether a broker is connected"},
	{"live", ADMIN_BOOL, "Whether this node's own test messages return in time"},
	{"since_us", ADMIN_TIME, "When the connection state last changed", ADMIN_OPTIONAL},
	{"where", ADMIN_TEXT, "The connected broker, or the last one tried", ADMIN_NULLABLE},
	{"trouble", ADMIN_TEXT, "Why it is not connected", ADMIN_NULLABLE},
	{"waiting", ADMIN_NUMBER, "Notifications not yet published"},
	{"unconfirmed", ADMIN_NUMBER, "Notifications not yet confirmed by the broker"},
	{"counters", ADMIN_COUNTS, "Counts since this node started"},
	{0},
};

static json_t *text_or_null(const char *text)
{
	return text ? json_string(text) : json_null();
}

/* ---- Consumers ---- */

static struct error *list_consumers(struct admin_request *request)
{
	struct consumer_status *status;
	size_t count;
	json_t *list = json_array();
	consumers_status(&request->op, request->context->consumers, &status, &count);
	for (size_t i = 0; i < count; i++)
		json_array_append_new(list,
			json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "name",
				status[i].name, "waiting", (json_int_t)status[i].waiting,
				"retrying", (json_int_t)status[i].retrying, "oldest_ms",
				(json_int_t)status[i].oldest_ms, "dead_letters",
				(json_int_t)status[i].letters, "done", (json_int_t)status[i].done,
				"failures", (json_int_t)status[i].failures, "gaps",
				(json_int_t)status[i].gaps));
	request->answer = json_pack("{s:o}", "consumers", list);
	return NULL;
}

/* ---- Dead letters ---- */

static json_t *uuid_or_null(struct op *op, struct uuid id)
{
	return uuid_is_nil(id) ? json_null() : json_string(uuid_text(&op->arena, id));
}

static json_t *letter_json(struct op *op, const struct letter *letter)
{
	bool is_message = letter->uid > 0;
	return json_pack("{s:o, s:o, s:s, s:o, s:I, s:o, s:o, s:o, s:o, s:I, s:I, s:I, s:o}", "id",
		admin_json_text(letter_name(&op->arena, letter)), "consumer",
		admin_json_text(letter->consumer), "account",
		uuid_text(&op->arena, letter->account.uuid), "address",
		admin_json_text(letter->row.address), "modseq", (json_int_t)letter->modseq,
		"operation", uuid_or_null(op, letter->row.operation_id), "message",
		uuid_or_null(op, letter->row.message_id), "mailbox",
		is_message ? admin_json_text(letter->row.path) : json_null(), "uid",
		is_message ? json_integer(letter->uid) : json_null(), "attempts",
		(json_int_t)letter->row.attempts, "first_failed_us",
		(json_int_t)letter->row.first_failed_us, "failed_us",
		(json_int_t)letter->row.failed_us, "error",
		admin_json_text(letter->row.last_error));
}

static struct error *list_letters(struct admin_request *request)
{
	struct op *op = &request->op;
	struct letter *letters;
	size_t count;
	bool more;
	const struct letter_filter filter = {.consumer = admin_argument(request, "consumer"),
		.domain = admin_argument(request, "domain"),
		.address = admin_argument(request, "address")};
	struct admin_page page = admin_page_begin(request);
	struct error *err = letters_list(op, request->context->consumers, &filter, page.after,
		page.limit, &letters, &count, &more);
	for (size_t i = 0; !err && i < count; i++)
		admin_page_add(
			&page, letter_name(&op->arena, &letters[i]), letter_json(op, &letters[i]));
	page.has_more = !err && more;
	admin_page_end(request, &page, "dead_letters");
	return err;
}

static json_t *change_json(struct op *op, const struct log_item *item)
{
	struct uid_set uids = item->uids;
	struct buf text = buf_in(&op->arena);
	const char *change = item->kind == LOG_APPEND    ? changes[0]
			     : item->kind == LOG_FLAGS   ? changes[1]
			     : item->kind == LOG_EXPUNGE ? changes[2]
							 : changes[3];
	if (item->kind != LOG_FLAGS)
		uid_set_init(&uids, &op->arena);
	if (item->kind == LOG_APPEND)
		uid_set_add(&uids, item->uid);
	for (size_t i = 0; i < item->expunged_count; i++)
		uid_set_add(&uids, item->expunged[i].uid);
	uid_set_print(&uids, &text);
	return json_pack("{s:s, s:s, s:o}", "change", change, "mailbox",
		uuid_text(&op->arena, item->mailbox.uuid), "uids",
		admin_json_text(buf_as_slice(&text)));
}

static struct error *find_letter(struct admin_request *request, struct letter *ret_letter)
{
	return letter_get(&request->op, request->context->consumers, request->parts[2], ret_letter);
}

static struct error *show_letter(struct admin_request *request)
{
	struct letter letter;
	struct log_item item;
	TRY(find_letter(request, &letter));
	json_t *list = json_array();
	struct log_reader log = log_entry_read(&request->op, letter.row.payload);
	while (letter.kind == DEAD_LETTER_EVENT && log_reader_next(&log, &item))
		json_array_append_new(list, change_json(&request->op, &item));
	request->answer = letter_json(&request->op, &letter);
	json_object_set_new(request->answer, "changes", list);
	return log.err;
}

static struct error *redeliver_one(
	struct admin_request *request, const struct letter *letter, bool *ret_done)
{
	struct consumer_outcome outcome;
	TRY(letter_redeliver(&request->op, request->context->consumers, letter, &outcome));
	*ret_done = outcome.delivery == DELIVERY_DONE || outcome.delivery == DELIVERY_NOTHING;
	return NULL;
}

static struct error *redeliver_letter(struct admin_request *request)
{
	bool is_done;
	struct letter letter;
	TRY(find_letter(request, &letter));
	TRY(redeliver_one(request, &letter, &is_done));
	request->answer =
		json_pack("{s:i, s:i, s:n}", "redelivered", is_done, "failed", !is_done, "next");
	return NULL;
}

static struct error *delete_letter(struct admin_request *request)
{
	struct letter letter;
	TRY(find_letter(request, &letter));
	return letter_delete(&request->op, request->context->consumers, &letter);
}

/* An action on all matching dead letters. The action stops after the last dead letter or after
 * GROUP_NS. */
struct group {
	struct error *(*run)(
		struct admin_request *request, const struct letter *letter, bool *ret_done);
	uint64_t done, failed;
	struct slice last; /* the cursor; empty: no dead letter is left */
};

static struct error *run_group(struct admin_request *request, struct group *group)
{
	struct op *op = &request->op;
	uint64_t until_ns = clock_monotonic_ns() + GROUP_NS;
	const struct letter_filter filter = {.consumer = admin_text_field(request, "consumer"),
		.domain = admin_text_field(request, "domain"),
		.address = admin_text_field(request, "address")};
	group->last = admin_text_field(request, "after");
	for (bool more = true; more;) {
		struct letter *letters;
		size_t count;
		TRY(letters_list(op, request->context->consumers, &filter, group->last, GROUP_PAGE,
			&letters, &count, &more));
		for (size_t i = 0; i < count; i++) {
			bool is_done;
			struct error *err = group->run(request, &letters[i], &is_done);
			/* Report the progress so far. If the error persists, the next request
			 * returns it. */
			if (err && group->done + group->failed)
				return NULL;
			TRY(err);
			group->done += is_done;
			group->failed += !is_done;
			group->last = letter_name(&op->arena, &letters[i]);
			if (clock_monotonic_ns() >= until_ns ||
				group->done + group->failed == admin_number_field(request, "limit"))
				return NULL;
		}
	}
	group->last = SLICE_NONE;
	return NULL;
}

static json_t *next_json(const struct group *group)
{
	return group->last.len ? admin_json_text(group->last) : json_null();
}

/* A dead letter of a consumer that this node lacks counts as failed, and does not stop the rest. */
static struct error *redeliver_of_group(
	struct admin_request *request, const struct letter *letter, bool *ret_done)
{
	struct error *err = redeliver_one(request, letter, ret_done);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	*ret_done = false;
	return NULL;
}

static struct error *redeliver_letters(struct admin_request *request)
{
	struct group group = {.run = redeliver_of_group};
	TRY(run_group(request, &group));
	request->answer = json_pack("{s:I, s:I, s:o}", "redelivered", (json_int_t)group.done,
		"failed", (json_int_t)group.failed, "next", next_json(&group));
	return NULL;
}

static struct error *delete_one(
	struct admin_request *request, const struct letter *letter, bool *ret_done)
{
	*ret_done = true;
	return letter_delete(&request->op, request->context->consumers, letter);
}

static struct error *delete_letters(struct admin_request *request)
{
	struct group group = {.run = delete_one};
	TRY(run_group(request, &group));
	request->answer = json_pack(
		"{s:I, s:o}", "deleted", (json_int_t)group.done, "next", next_json(&group));
	return NULL;
}

/* ---- Usage ---- */

static struct error *add_usage(
	struct admin_request *request, struct admin_page *page, struct slice domain)
{
	struct usage_total total;
	if (!admin_page_wants(page, domain))
		return NULL;
	TRY(usage_of_domain(&request->op, request->context->store, domain, &total));
	admin_page_add(page, domain,
		json_pack("{s:o, s:I, s:I, s:I}", "domain", admin_json_text(domain), "accounts",
			(json_int_t)total.accounts, "messages", (json_int_t)total.messages, "bytes",
			(json_int_t)total.bytes));
	return NULL;
}

static struct error *add_domains(struct admin_request *request, struct admin_page *page)
{
	struct domain_info *domains;
	size_t count;
	TRY(admin_domains(request, admin_argument(request, "domain"), page, &domains, &count));
	for (size_t i = 0; i < count; i++)
		TRY(add_usage(request, page, domains[i].name));
	return NULL;
}

static struct error *get_usage(struct admin_request *request)
{
	struct admin_page page = admin_page_begin(request);
	struct error *err = add_domains(request, &page);
	admin_page_end(request, &page, "domains");
	return err;
}

/* ---- The bus ---- */

static json_t *bus_counters(void)
{
	static const char *const names[] = {
		"published", "confirmed", "refused", "returned", "dropped", "received", "connects"};
	json_t *object = json_object();
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		char name[64];
		(void)snprintf(name, sizeof(name), "holdfast_bus_%s_total", names[i]);
		const struct metric *metric = metric_find(name);
		json_object_set_new(object, names[i],
			json_integer(metric ? (json_int_t)metric_value(metric) : 0));
	}
	return object;
}

static struct error *get_bus(struct admin_request *request)
{
	struct bus_status status;
	struct bus *bus = request->context->bus;
	bus_get_status(bus, &request->op.arena, &status);
	request->answer = json_pack("{s:s, s:b, s:b, s:b, s:o, s:o, s:I, s:I, s:o}", "kind",
		status.kind, "reaches_others", bus->reaches_others, "connected",
		status.is_connected, "live", status.is_live, "where", text_or_null(status.where),
		"trouble", text_or_null(status.trouble), "waiting", (json_int_t)status.waiting,
		"unconfirmed", (json_int_t)status.unconfirmed, "counters", bus_counters());
	if (bus->reaches_others)
		json_object_set_new(request->answer, "since_us",
			json_integer((json_int_t)(clock_realtime_us() - status.for_ms * 1000)));
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/consumers", ADMIN_READ, ADMIN_SERVER, 200, list_consumers, "Lists consumers and their backlog", NULL, NULL, consumers_fields},
	{"GET", "v1/dead-letters", ADMIN_READ, ADMIN_SERVER, 200, list_letters, "Lists failed events and messages that could not be indexed", filter_fields, NULL, letters_fields, NULL, true},
	{"GET", "v1/dead-letters/{letter}", ADMIN_READ, ADMIN_SERVER, 200, show_letter, "Shows a dead letter and its event", NULL, NULL, letter_whole_fields},
	{"POST", "v1/dead-letters/{letter}/redeliver", ADMIN_OPERATE, ADMIN_SERVER, 200, redeliver_letter, "Retries a dead letter and deletes it on success", NULL, NULL, redelivered_fields},
	{"DELETE", "v1/dead-letters/{letter}", ADMIN_OPERATE, ADMIN_SERVER, 204, delete_letter, "Deletes a dead letter"},
	{"POST", "v1/redeliver-dead-letters", ADMIN_OPERATE, ADMIN_SERVER, 200, redeliver_letters, "Retries matching dead letters for a few seconds", NULL, group_fields, redelivered_fields},
	{"POST", "v1/delete-dead-letters", ADMIN_OPERATE, ADMIN_SERVER, 200, delete_letters, "Deletes matching dead letters", NULL, group_fields, deleted_fields},
	{"GET", "v1/usage", ADMIN_READ, ADMIN_QUERY_DOMAIN, 200, get_usage, "Shows storage use per domain", usage_query_fields, NULL, usage_fields, NULL, true},
	{"GET", "v1/bus", ADMIN_READ, ADMIN_SERVER, 200, get_bus, "Shows the state of the event bus", NULL, NULL, bus_fields},
};
/* clang-format on */
const struct admin_routes admin_consumer_routes = ADMIN_ROUTES(routes);
