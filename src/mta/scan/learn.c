/* Teaches rspamd what users move into and out of Junk. A repeated event does no harm, because
 * rspamd remembers what it has learned. */

#include "mta/scan/learn.h"

#include <stdlib.h>

#include <jansson.h>

#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/secret_file.h"
#include "mail/model/log_entry.h"
#include "mail/store/folders/folder_role.h"
#include "mail/store/messages/past_locations.h"
#include "mail/store/store.h"
#include "mta/scan/internal.h"

METRIC_COUNTER(spam_learned, "scan_learned_spam_total", "Messages reported to rspamd as spam");
METRIC_COUNTER(ham_learned, "scan_learned_ham_total", "Messages reported to rspamd as not spam");

HEALTH_SIGNAL(learn_health, HEALTH_FILTERS, 3,
	"rspamd cannot learn from Junk folders; check its Redis, rspamd.learn_url and "
	"rspamd.password_file");

#define RESPONSE_MAX KIB(64)

struct learner {
	struct mail_store *store;
	struct http_client *client;
	atomic_bool is_stopping;
};

enum folder_role { ROLE_GONE, ROLE_OTHER, ROLE_JUNK, ROLE_TRASH };

struct lesson {
	struct op *op;
	struct learner *learner;
	const struct consumer_event *event;
	struct consumer_outcome *outcome;
	struct mailbox_list mailboxes;
	bool has_copies, has_arrivals;
	struct uuid source;          /* the source mailbox of a move; nil for a copy */
	struct past_locations *past; /* for a copy */
};

static enum folder_role role_of(const struct lesson *lesson, struct uuid mailbox)
{
	for (size_t i = 0; i < lesson->mailboxes.count; i++) {
		const struct mailbox_status *one = &lesson->mailboxes.items[i];
		if (!uuid_equal(one->id.uuid, mailbox))
			continue;
		uint32_t role = folder_role(one->path, one->special_use);
		return role == SPECIAL_JUNK ? ROLE_JUNK : role ? ROLE_TRASH : ROLE_OTHER;
	}
	return ROLE_GONE;
}

/* Classifies the log entry. Deliveries and the merge after a failover are not the user's decisions,
 * so they teach nothing. */
static struct error *survey(struct lesson *lesson)
{
	struct log_item item;
	struct log_reader log = log_entry_read(lesson->op, lesson->event->entry);
	log.wants_taken = true;
	while (log_reader_next(&log, &item)) {
		bool is_append = item.kind == LOG_APPEND;
		lesson->has_copies |= is_append && item.row.first_uid;
		lesson->has_arrivals |=
			(is_append && !item.row.first_uid) || item.kind == LOG_TAKEN;
		if (item.kind == LOG_EXPUNGE && !item.is_deletion)
			lesson->source = item.mailbox.uuid;
	}
	return log.err;
}

/* The log does not name the source of a copy. The message was in Junk if it still is, or if it has
 * been expunged from there since. */
static struct error *was_in_junk(struct lesson *lesson, struct uuid message, bool *ret_was)
{
	*ret_was = role_of(lesson, lesson->source) == ROLE_JUNK;
	if (!lesson->past)
		return NULL;

	struct uuid *mailboxes;
	size_t count;
	TRY(past_locations_find(lesson->op, lesson->past, (struct message_id){message},
		lesson->event->modseq, &mailboxes, &count));
	for (size_t i = 0; i < count; i++)
		*ret_was |= role_of(lesson, mailboxes[i]) == ROLE_JUNK;
	return NULL;
}

/* Sends a request that has its method and body to the controller. The caller judges the status. */
static struct error *ask(struct lesson *lesson, const char *path, struct http_request *request)
{
	struct op *op = lesson->op;
	const char *password = NULL;
	if (scan_config.password_file)
		TRY(secret_file_read(op, scan_config.password_file, &password));

	const char **headers = ARENA_ARRAY(&op->arena, const char *, 4);
	size_t count = 0;
	headers[count++] = "Expect:";
	headers[count++] = "Content-Type: application/octet-stream";
	headers[count++] = rspamd_header(&op->arena, "Deliver-To", lesson->event->address);
	if (password)
		headers[count++] = rspamd_header(&op->arena, "Password", slice_from_cstr(password));

	request->url = rspamd_url(&op->arena, scan_config.learn_url, path);
	request->headers = headers;
	request->header_count = count;
	request->answer_max = RESPONSE_MAX;
	request->is_cancelled = &lesson->learner->is_stopping;
	http_send(op, lesson->learner->client, request);
	if (lesson->learner->is_stopping)
		return op_fail(op, ERR_CANCELLED, "the server is stopping");
	return NULL;
}

static struct error *failure_of(struct op *op, const struct http_request *request)
{
	return op_fail(op, request->is_unreached ? ERR_UNAVAILABLE : ERR_DENIED, "%s: %s",
		request->url, rspamd_problem(&op->arena, request));
}

/* If the name of Redis does not resolve when rspamd starts, rspamd runs without a classifier until
 * it restarts. That is an outage, so the lessons wait. */
static struct error *require_classifier(struct lesson *lesson)
{
	struct http_request request = {.method = "GET"};
	TRY(ask(lesson, "stat", &request));
	if (request.status != 200)
		return failure_of(lesson->op, &request);

	json_t *statistics = json_loadb(request.answer.ptr, request.answer.len, 0, NULL);
	size_t count = json_array_size(json_object_get(statistics, "statfiles"));
	json_decref(statistics);
	if (!count)
		return op_fail(lesson->op, ERR_UNAVAILABLE,
			"rspamd lists no statfiles; restart it once it can reach Redis");
	return NULL;
}

/* A message that was learned before gets 208, or 404 with the SQLite backend. With 204, rspamd
 * declines the message, for example because it has too few words. An rspamd without a classifier
 * also responds with 204 (version 3.4) or that 404 (3.12). */
static struct error *post(struct lesson *lesson, struct slice content, bool is_spam)
{
	struct http_request request = {.method = "POST", .body = content};
	TRY(ask(lesson, is_spam ? "learnspam" : "learnham", &request));
	if (request.status == 200)
		return NULL;

	bool is_known = slice_find(request.answer, SLICE("already learned")) < request.answer.len;
	if (!is_known && (request.status < 200 || request.status > 299))
		return failure_of(lesson->op, &request);
	return require_classifier(lesson);
}

static struct error *teach(struct lesson *lesson, const struct log_item *item)
{
	struct op *op = lesson->op;
	enum folder_role target = role_of(lesson, item->mailbox.uuid);
	bool is_spam = target == ROLE_JUNK, is_ham = false;
	if (target == ROLE_OTHER)
		TRY(was_in_junk(lesson, item->row.message_id, &is_ham));
	if ((!is_spam && !is_ham) || !item->row.size)
		return NULL;
	const struct message message = {.id = {item->row.message_id},
		.blob_id = {item->row.blob_id},
		.size = item->row.size,
		.is_expunged = true};
	struct slice content;
	struct error *err =
		message_content(op, lesson->learner->store, &message, 0, UINT64_MAX, &content);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	err = post(lesson, content, is_spam);
	health_record(&learn_health, op, err);
	TRY(err);
	metric_add(is_spam ? &spam_learned : &ham_learned, 1);
	log_info(op, "mail-learned", FIELD_ID("account", op, lesson->event->account.uuid),
		FIELD_ID("message", op, item->row.message_id),
		FIELD_TEXT("class", is_spam ? "spam" : "ham"));
	lesson->outcome->delivery = DELIVERY_DONE;
	return NULL;
}

/* An event waits for as long as rspamd is down. If rspamd keeps refusing the event, it becomes a
 * dead letter. */
static struct error *take(struct op *op, void *context, const struct consumer_event *event,
	struct consumer_outcome *ret_outcome)
{
	struct lesson lesson = {
		.op = op, .learner = context, .event = event, .outcome = ret_outcome};
	*ret_outcome = (struct consumer_outcome){.delivery = DELIVERY_NOTHING};
	TRY(survey(&lesson));
	if (!lesson.has_copies || lesson.has_arrivals)
		return NULL;
	struct error *err =
		mailbox_list(op, lesson.learner->store, event->account, &lesson.mailboxes);
	if (!err && uuid_is_nil(lesson.source))
		err = past_locations_open(op, lesson.learner->store, event->account, &lesson.past);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;

	struct log_item item;
	struct log_reader log = log_entry_read(op, event->entry);
	while (!err && log_reader_next(&log, &item)) {
		struct arena_mark mark = arena_mark(&op->arena);
		if (item.kind == LOG_APPEND)
			err = op_release(op, mark, teach(&lesson, &item));
	}
	past_locations_close(lesson.past);
	return err ? err : log.err;
}

static void stop(void *context)
{
	struct learner *learner = context;
	learner->is_stopping = true;
}

static void free_learner(void *context)
{
	struct learner *learner = context;
	http_client_free(learner->client);
	free(learner);
}

void learning_add_consumer(struct consumers *consumers, struct mail_store *store)
{
	if (!scan_config.learn_url)
		return;
	struct learner *learner = HEAP_NEW(struct learner);
	learner->store = store;
	learner->client = rspamd_client_new();
	consumers_add(consumers, &(struct consumer){.name = "rspamd-learn",
					 .workers = 2,
					 .take = take,
					 .stop = stop,
					 .free = free_learner,
					 .context = learner});
}
