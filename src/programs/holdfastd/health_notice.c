/* A periodic job collects the health findings and follows each one over time. A finding's text
 * changes with its numbers, so it is recognised by its beginning without them. One mail lists what
 * has lasted for health.notify_after, and what has been gone for as long. The findings that were
 * mailed are kept in a file, so a restart does not repeat them. For a finding that several nodes
 * see, a claim in the store chooses the node that sends the mail. */

#include "programs/holdfastd/health_notice.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/periodic.h"
#include "base/text_file.h"
#include "format/date.h"
#include "mta/intake/intake.h"
#include "programs/runtime/storage_monitor.h"
#include "storage/cluster/notices.h"
#include "users/directory/operator.h"
#include "wire/http/http.h"

/* In the data directory: the findings that the operator has been told of, one on each line. */
#define TOLD_FILE "HEALTH_TOLD"
#define WATCHED_MAX 64
#define TEXT_MAX 900 /* keeps a finding within one line of a mail */
#define SUBJECT_MAX 100
#define SAME_LETTERS 40
#define TIMEOUT_MS 20000

struct watched {
	char text[TEXT_MAX + 1];
	uint64_t first_ns, last_ns; /* when the finding was first and last seen */
	bool is_told, is_local;
	enum notice_claim claim;
};

struct health_notice {
	const struct delivery_service *service;
	const struct data_directory *data;
	struct uuid node;
	void (*find_faults)(struct op *op, void *context, struct health_report *report);
	void *context;
	struct periodic job;
	struct http_client *http;
	struct watched watched[WATCHED_MAX];
	size_t count;
	uint64_t now_ns; /* the time of the current round */
	bool is_recorded, mail_fails, ping_fails;
};

/* ---- Following findings ---- */

/* Returns the key by which a finding is recognised: the start of its text, without digits and the
 * letter s, so that counts and plurals may change. The end of the text is not used, because it may
 * quote any error. */
static struct slice name_of(const char *text, char letters[static SAME_LETTERS])
{
	size_t count = 0;
	for (; *text && count < SAME_LETTERS; text++)
		if (!ascii_is_digit(*text) && *text != 's')
			letters[count++] = *text;
	return slice_of(letters, count);
}

static bool is_same_finding(const char *a, const char *b)
{
	char first[SAME_LETTERS], second[SAME_LETTERS];
	return slice_equal(name_of(a, first), name_of(b, second));
}

/* Records that a finding was seen in this round. Returns NULL if the table is full; the finding is
 * then followed only after others have cleared. */
static struct watched *see(struct health_notice *notice, struct slice text)
{
	struct watched seen = {.first_ns = notice->now_ns}, *known = notice->watched;
	/* Only printable ASCII is kept, because the text may quote a remote server. */
	for (size_t i = 0; i < MIN_OF(text.len, (size_t)TEXT_MAX); i++)
		seen.text[i] = AT(text, i) >= ' ' && AT(text, i) <= '~' ? (char)AT(text, i) : '?';
	while (known < notice->watched + notice->count && !is_same_finding(known->text, seen.text))
		known++;
	if (known == notice->watched + WATCHED_MAX)
		return NULL;
	if (known == notice->watched + notice->count)
		notice->watched[notice->count++] = seen;
	memcpy(known->text, seen.text, sizeof(seen.text));
	known->last_ns = notice->now_ns;
	return known;
}

static bool has_persisted(const struct watched *watched)
{
	return watched->is_told ||
	       watched->last_ns - watched->first_ns >= health_notify_after_ms * NS_PER_MS;
}

/* A finding counts as cleared only after health.notify_after, so that one which comes and goes does
 * not cause a mail each time. */
static bool has_cleared(const struct health_notice *notice, const struct watched *watched)
{
	return notice->now_ns - watched->last_ns >= health_notify_after_ms * NS_PER_MS;
}

enum news { NEWS_NEW, NEWS_CLEARED, NEWS_OPEN, NEWS_NONE };

/* Decides what the next mail says about a finding. A finding that kept its own notice from being
 * delivered is still reported once it has cleared. */
static enum news news_of(const struct health_notice *notice, const struct watched *watched)
{
	if (!has_persisted(watched) || (!watched->is_told && watched->claim != CLAIM_OURS))
		return NEWS_NONE;
	if (has_cleared(notice, watched))
		return NEWS_CLEARED;
	if (watched->last_ns != notice->now_ns)
		return NEWS_NONE;
	return watched->is_told ? NEWS_OPEN : NEWS_NEW;
}

/* Claims each finding in the store, so that only one of the nodes that see it sends a mail. A claim
 * lasts longer than the nodes' views may differ; if it lapses while the finding is open, another
 * node takes over. If the store cannot be asked, the claim counts as ours, because a second mail is
 * better than none. */
static void claim_findings(struct op *op, struct health_notice *notice)
{
	const uint64_t lasts_us =
		(health_notify_after_ms + 3 * mail_probe_interval_ms + TIMEOUT_MS) * 1000;
	struct engine *engine = mail_store_engine(notice->service->store);
	struct error *err = NULL;
	for (struct watched *one = notice->watched; one < notice->watched + notice->count; one++) {
		char letters[SAME_LETTERS];
		one->claim = CLAIM_OURS;
		if (!err && !one->is_local && has_persisted(one))
			err = notice_claim(op, engine, notice->node, name_of(one->text, letters),
				lasts_us, &one->claim);
	}
}

static struct error *read_saved_state(struct op *op, struct health_notice *notice)
{
	struct slice rest, line;
	const char *path = data_directory_file(&op->arena, notice->data, TOLD_FILE);
	if (access(path, F_OK) != 0)
		return NULL;
	TRY(text_file_read(op, path, (size_t)WATCHED_MAX * (TEXT_MAX + 2), &rest));
	while (slice_split(&rest, '\n', &line)) {
		struct watched *watched = line.len ? see(notice, line) : NULL;
		if (watched)
			watched->is_told = true;
	}
	return NULL;
}

static struct error *record(struct op *op, struct health_notice *notice)
{
	struct buf lines = buf_in(&op->arena);
	for (size_t i = 0; i < notice->count; i++)
		if (notice->watched[i].is_told)
			buf_printf(&lines, "%s\n", notice->watched[i].text);
	TRY(data_directory_write_line(
		op, notice->data, TOLD_FILE, arena_cstr(&op->arena, buf_as_slice(&lines))));
	notice->is_recorded = true;
	return NULL;
}

/* ---- The mail ---- */

/* Returns the mail's subject: the first finding with this `news`, without its advice. The subject
 * ends before any "=", so that quoted text cannot form an encoded word. */
static const char *subject_of(
	struct arena *arena, const struct health_notice *notice, enum news news)
{
	const struct watched *first = notice->watched;
	while (news_of(notice, first) != news)
		first++;
	const size_t length = strcspn(first->text, ";=");
	return arena_printf(arena, "%s: %.*s%s", news == NEWS_NEW ? "needs attention" : "cleared",
		(int)MIN_OF(length, (size_t)SUBJECT_MAX), first->text,
		length > SUBJECT_MAX ? "..." : "");
}

static struct slice compose(struct op *op, const struct health_notice *notice, struct slice to,
	const size_t counts[static NEWS_NONE + 1])
{
	static const char *const headings[] = {[NEWS_NEW] = "This needs attention:",
		[NEWS_CLEARED] = "This has cleared:",
		[NEWS_OPEN] = "This is still open:"};
	const char *host = notice->service->server_name;
	/* From uses the operator's domain, which is one of ours, so that a forwarded notice is
	 * signed and passes DMARC. */
	const struct slice domain = slice_from(to, slice_find_char(to, '@') + 1);
	struct buf out = buf_in(&op->arena);
	buf_printf(&out,
		"From: Holdfast <postmaster@" SLICE_FMT ">\r\nTo: <" SLICE_FMT
		">\r\nSubject: %s: %s\r\n"
		"Message-ID: <%s@%s>\r\nAuto-Submitted: auto-generated\r\nDate: ",
		SLICE_ARG(domain), SLICE_ARG(to), host,
		subject_of(&op->arena, notice, counts[NEWS_NEW] ? NEWS_NEW : NEWS_CLEARED),
		uuid_text(&op->arena, uuid_v7()), host);
	date_print_rfc5322(
		&out, (struct date){.seconds = (int64_t)(clock_realtime_us() / US_PER_S)});
	buf_append(&out, SLICE("\r\n\r\n"));
	for (enum news news = 0; news < NEWS_NONE; news++) {
		if (counts[news])
			buf_printf(&out, "%s\r\n\r\n", headings[news]);
		for (size_t i = 0; i < notice->count; i++)
			if (news_of(notice, &notice->watched[i]) == news)
				buf_printf(&out, "- %s\r\n\r\n", notice->watched[i].text);
	}
	buf_printf(&out, "`holdfastctl health` on %s shows the current state.\r\n", host);
	return buf_as_slice(&out);
}

/* Sends the notice. Like a bounce, it has an empty sender and passes no filter, so that it can also
 * report a filter that is down. */
static struct error *send_mail(struct op *op, struct health_notice *notice,
	struct delivery_recipient to, const size_t counts[static NEWS_NONE + 1])
{
	struct delivery_mail mail = {.content = compose(op, notice, to.address, counts),
		.protocol = "health",
		.peer = "local",
		.flags = QUEUE_MAY_SIGN};
	const struct intake_request request = {
		.mail = &mail, .recipients = &to, .recipient_count = 1};
	const struct intake_reply *reply = intake(op, notice->service, &request).replies;
	if (reply->refusal.len)
		return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(reply->refusal));
	TRY(reply->err);
	log_info(op, "health-notice-sent", FIELD_U64("new", counts[NEWS_NEW]),
		FIELD_U64("cleared", counts[NEWS_CLEARED]));
	return NULL;
}

static struct error *report_failure(
	struct op *op, struct health_notice *notice, const struct health_report *report)
{
	size_t counts[NEWS_NONE + 1] = {0};
	for (size_t i = 0; i < report->count; i++) {
		struct watched *watched = see(notice, report->items[i].text);
		if (watched)
			watched->is_local = report->items[i].traits & HEALTH_IS_LOCAL;
	}
	claim_findings(op, notice);
	/* A partial report may omit findings that are still open, so none that was mailed counts as
	 * cleared. */
	for (size_t i = 0; i < notice->count && report->is_partial; i++)
		if (notice->watched[i].is_told)
			notice->watched[i].last_ns = notice->now_ns;
	for (size_t i = 0; i < notice->count; i++)
		counts[news_of(notice, &notice->watched[i])]++;
	/* The operator's address is resolved in every round, so that an address without a recipient
	 * becomes a finding before a notice needs it. */
	struct delivery_recipient to = {0};
	struct error *unresolved = operator_resolve(
		op, notice->service->accounts, &to.address, &to.targets, &to.target_count);
	if (counts[NEWS_NEW] || counts[NEWS_CLEARED]) {
		TRY(unresolved);
		TRY(send_mail(op, notice, to, counts));
		notice->is_recorded = false;
	}
	for (size_t i = notice->count; i-- > 0;) {
		struct watched *watched = &notice->watched[i];
		watched->is_told |= news_of(notice, watched) == NEWS_NEW;
		if (has_cleared(notice, watched) &&
			(watched->is_told || watched->claim != CLAIM_PENDING))
			*watched = notice->watched[--notice->count];
	}
	return notice->is_recorded ? NULL : record(op, notice);
}

/* ---- Rounds ---- */

/* The URL is the monitor's secret, so it is not logged. */
static void ping(struct op *op, struct health_notice *notice)
{
	struct http_request request = {.method = "GET",
		.url = health_ping_url,
		.answer_max = KIB(4),
		.takes_beginning = true,
		.is_cancelled = &notice->job.is_stopping};
	http_send(op, notice->http, &request);
	const bool has_failed = request.status / 100 != 2;
	if (has_failed && !notice->ping_fails && !notice->job.is_stopping)
		log_warn(op, "health-ping-failed", FIELD_U64("status", (uint64_t)request.status),
			FIELD_TEXT("problem",
				request.status || !request.problem ? "" : request.problem));
	notice->ping_fails = has_failed;
}

static struct error *look(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct health_notice *notice = context;
	struct health_report report = {.arena = &op->arena};
	op->deadline_ns = clock_monotonic_ns() + TIMEOUT_MS * NS_PER_MS;
	notice->find_faults(op, notice->context, &report);
	notice->now_ns = clock_monotonic_ns();
	op->deadline_ns = notice->now_ns + TIMEOUT_MS * NS_PER_MS;
	if (health_ping_url &&
		!(health_pings_despite_warnings ? health_report_outages(&report) : report.count))
		ping(op, notice);
	op->deadline_ns = clock_monotonic_ns() + TIMEOUT_MS * NS_PER_MS;
	struct error *err = health_notify_after_ms ? report_failure(op, notice, &report) : NULL;
	if (err && !notice->mail_fails)
		log_warn(op, "health-notice-failed", FIELD_ERROR(op, err));
	notice->mail_fails = err != NULL;
	*ret_pause_ns = mail_probe_interval_ms * NS_PER_MS;
	/* Only a full mailbox counts as this job's failure. An outage, and an address without a
	 * recipient, have findings of their own. */
	return err && err->kind == ERR_LIMIT ? err : NULL;
}

struct health_notice *health_notice_start(const struct delivery_service *service,
	const struct data_directory *data, struct uuid node,
	void (*find_faults)(struct op *op, void *context, struct health_report *report),
	void *context)
{
	AUTO_OP(op, "health notice");
	if (!health_notify_after_ms && !health_ping_url)
		return NULL;
	struct health_notice *notice = HEAP_NEW(struct health_notice);
	notice->service = service;
	notice->data = data;
	notice->node = node;
	notice->find_faults = find_faults;
	notice->context = context;
	notice->now_ns = clock_monotonic_ns();
	notice->is_recorded = true;
	notice->job.failures.problem = "the operator cannot be told of findings; make room in the "
				       "mailbox of server.operator";
	notice->http = http_client_new(
		&(struct http_config){.connect_ms = TIMEOUT_MS / 2, .timeout_ms = TIMEOUT_MS});
	/* If TOLD_FILE cannot be read, the only harm is that the operator is notified again. */
	struct error *err = read_saved_state(&op, notice);
	if (err)
		log_warn(&op, "health-notice-failed", FIELD_ERROR(&op, err));
	/* The first round is delayed, so that a node which keeps crashing after its start never
	 * pings the outside monitor. */
	periodic_start(
		&notice->job, "health-notice", mail_probe_interval_ms * NS_PER_MS, look, notice);
	return notice;
}

void health_notice_stop(struct health_notice *notice)
{
	if (!notice)
		return;
	periodic_stop(&notice->job);
	http_client_free(notice->http);
	free(notice);
}
