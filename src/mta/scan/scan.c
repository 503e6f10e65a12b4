/* Takes a message through the filters in order, and combines their results. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/writer.h"
#include "mta/mailauth/reverse_name.h"
#include "mta/scan/internal.h"

METRIC_COUNTER(scanned, "scan_messages_total", "Messages given to spam and virus filters");
METRIC_COUNTER(junked, "scan_junk_total", "Messages that a filter marked as spam");
METRIC_COUNTER(quarantined, "scan_quarantined_total", "Messages that a filter quarantined");
METRIC_COUNTER(discarded, "scan_discarded_total", "Messages that a filter discarded");
METRIC_COUNTER(refused, "scan_refused_total", "Messages that a filter rejected or deferred");
METRIC_COUNTER(failures, "scan_failures_total", "Times that a filter was down or too slow");
METRIC_HISTOGRAM(duration, "scan_duration_seconds", "Time in the filters per message");

HEALTH_SIGNAL(filter_health, HEALTH_FILTERS, 1,
	"a spam or virus filter is failing, so its on_failure setting decides about mail; check "
	"the filter");

/* The scan must end well within the 10 minutes that an SMTP client waits for the reply to its data
 * (RFC 5321 4.5.3.2.6). */
#define SCAN_MAX_NS (300 * NS_PER_S)
#define REVERSE_LOOKUP_MAX_NS (10 * NS_PER_S)
#define REPLY_TEXT_MAX 400

struct scanners {
	struct arena arena;
	const char *hostname;
	struct resolver *resolver;
	struct http_client *client; /* NULL: no rspamd; otherwise rspamd is the first filter */
	struct filter filters[1 + MILTERS_MAX];
	size_t count;
	atomic_uint failing; /* bit n: the last use of filter n has failed */
};

struct error *scanners_open(struct op *op, const char *hostname, struct resolver *resolver,
	struct scanners **ret_scanners)
{
	struct scanners *scanners = HEAP_NEW(struct scanners);
	size_t milters;
	scanners->hostname = arena_cstr(&scanners->arena, slice_from_cstr(hostname));
	scanners->resolver = resolver;
	if (scan_config.url) {
		scanners->client = rspamd_client_new();
		scanners->filters[scanners->count++] = scan_config.rspamd;
	}
	struct error *err =
		milters_parse(op, &scanners->arena, scanners->filters + scanners->count, &milters);
	scanners->count += milters;
	if (err || !scanners->count) {
		scanners_close(scanners);
		scanners = NULL;
	}
	*ret_scanners = scanners;
	return err ? op_wrap(op, err, "milter.servers") : NULL;
}

void scanners_close(struct scanners *scanners)
{
	if (!scanners)
		return;
	http_client_free(scanners->client);
	arena_done(&scanners->arena);
	free(scanners);
}

void scan_decide(struct scan *scan, enum scan_action action, struct slice reply)
{
	if (action <= scan->verdict.action)
		return;
	scan->verdict.action = action;
	scan->verdict.filter = scan->filter->name;
	scan->verdict.reply = reply;
}

void scan_decide_spam(struct scan *scan, enum scan_action action, struct slice reply)
{
	if (!scan->request->defers_spam_verdict) {
		scan_decide(scan, action, reply);
	} else if (action > scan->verdict.spam_action) {
		scan->verdict.spam_action = action;
		scan->verdict.spam_reply = reply;
	}
}

void scan_set_score(struct scan *scan, double score, double threshold, struct slice reasons)
{
	struct scan_verdict *verdict = &scan->verdict;
	double percent = threshold > 0 && score > 0 ? 100 * score / threshold : 0;
	unsigned whole = percent < 100 ? (unsigned)percent : 100;
	if (verdict->is_spam_tested && whole <= verdict->spam_percent)
		return;
	verdict->is_spam_tested = true;
	verdict->spam_score = score;
	verdict->spam_reasons = scan_printable(&scan->op->arena, reasons);
	verdict->spam_percent = whole;
}

struct slice scan_printable(struct arena *arena, struct slice text)
{
	text = slice_range(slice_trim(text), 0, REPLY_TEXT_MAX);
	struct byte_writer copy = writer_in(arena, text.len + 1);
	for (size_t i = 0; i < text.len; i++) {
		uint8_t c = (uint8_t)AT(text, i);
		PUT(&copy, (char)(c < ' ' ? ' ' : c > '~' ? '?' : c));
	}
	return written_with_nul(&copy);
}

static void handle_failure(struct scan *scan, struct error *err)
{
	struct op *op = scan->op;
	const char *detail = arena_printf(&op->arena, SLICE_FMT ": %s",
		SLICE_ARG(scan->filter->name), error_chain(&op->arena, err));
	metric_add(&failures, 1);
	health_raise(&filter_health, detail);
	log_warn(
		op, "scan-failed", FIELD_SLICE("filter", scan->filter->name), FIELD_ERROR(op, err));
	if (scan->filter->on_failure == FAILURE_DEFER || scan->filter->on_failure == FAILURE_REJECT)
		scan->verdict.failure = error_reclassify(
			op_wrap(op, err, "ask " SLICE_FMT, SLICE_ARG(scan->filter->name)),
			ERR_UNAVAILABLE);
	if (scan->filter->on_failure == FAILURE_DEFER)
		scan_decide(scan, SCAN_REFUSE,
			SLICE("451 4.7.1 The content filter is unavailable; try again later"));
	else if (scan->filter->on_failure == FAILURE_REJECT)
		scan_decide(
			scan, SCAN_REFUSE, SLICE("550 5.7.1 The content filter is unavailable"));
	else if (scan->filter->on_failure == FAILURE_QUARANTINE)
		scan_decide(scan, SCAN_QUARANTINE,
			slice_printf(&op->arena, "not scanned by %s", detail));
}

static bool applies_to(const struct filter *filter, const struct scan_request *request)
{
	return filter->clients != (request->is_trusted ? CLIENTS_UNTRUSTED : CLIENTS_TRUSTED);
}

/* Removes a stranger's X-Spam fields. rspamd sees them, because a signature may cover them. A
 * milter does not, because it may skip writing a field that already has the right value. */
static void remove_foreign_spam_fields(struct scan *scan)
{
	struct draft *draft = &scan->draft;
	size_t kept = 0;
	if (scan->request->is_trusted)
		return;
	for (size_t i = 0; i < draft->count; i++) {
		struct slice name = draft->fields[i].field.name;
		if (!draft->fields[i].is_original ||
			!slice_starts_with_nocase(name, SLICE("X-Spam")))
			draft->fields[kept++] = draft->fields[i];
	}
	draft->is_changed |= kept < draft->count;
	draft->count = kept;
}

/* Asks the filters in order. Quarantined mail still goes through the remaining filters, because a
 * later release skips all filters. */
static void ask_filters(struct scan *scan, struct scanners *scanners)
{
	for (size_t i = 0; i < scanners->count; i++) {
		unsigned bit = 1U << i;
		scan->filter = &scanners->filters[i];
		if (scan->verdict.action > SCAN_QUARANTINE || !scan->recipient_count)
			return;
		if (!applies_to(scan->filter, scan->request))
			continue;
		bool is_rspamd = scanners->client && i == 0;
		if (!is_rspamd)
			remove_foreign_spam_fields(scan);
		struct error *err =
			is_rspamd ? rspamd_scan(scan, scanners->client) : milter_scan(scan);
		if (err) {
			handle_failure(scan, err);
			atomic_fetch_or(&scanners->failing, bit);
		} else if (atomic_fetch_and(&scanners->failing, ~bit) == bit) {
			health_clear(&filter_health);
		}
	}
}

/* The addresses of `from` that `without` lacks. */
static const struct slice *difference(struct arena *arena, const struct slice *from, size_t count,
	const struct slice *without, size_t without_count, size_t *ret_count)
{
	struct slice *list = ARENA_ARRAY(arena, struct slice, count);
	*ret_count = 0;
	for (size_t i = 0; i < count; i++) {
		size_t at = 0;
		while (at < without_count && !slice_equal_nocase(from[i], without[at]))
			at++;
		if (at == without_count)
			list[(*ret_count)++] = from[i];
	}
	return list;
}

static void finish(struct scan *scan)
{
	const struct scan_request *request = scan->request;
	struct scan_verdict *verdict = &scan->verdict;
	struct arena *arena = &scan->op->arena;
	remove_foreign_spam_fields(scan);
	if (verdict->action <= SCAN_QUARANTINE)
		verdict->content = draft_content(&scan->draft);
	verdict->removed = difference(arena, request->recipients, request->recipient_count,
		scan->recipients, scan->recipient_count, &verdict->removed_count);
	verdict->added = difference(arena, scan->recipients, scan->recipient_count,
		request->recipients, request->recipient_count, &verdict->added_count);
	verdict->rejections = (const struct scan_rejection *)(void *)scan->rejections.ptr;
	verdict->rejection_count = scan->rejections.len / sizeof(*verdict->rejections);
}

static void report(struct op *op, const struct scan_verdict *verdict)
{
	static const struct {
		const char *name;
		struct metric *counter;
	} actions[] = {[SCAN_ACCEPT] = {"accept", NULL},
		[SCAN_JUNK] = {"junk", &junked},
		[SCAN_QUARANTINE] = {"quarantine", &quarantined},
		[SCAN_DISCARD] = {"discard", &discarded},
		[SCAN_REFUSE] = {"refuse", &refused}};
	metric_add(&scanned, 1);
	if (actions[verdict->action].counter)
		metric_add(actions[verdict->action].counter, 1);
	log_info(op, "mail-scanned", FIELD_TEXT("action", actions[verdict->action].name),
		FIELD_SLICE("filter", verdict->filter), FIELD_SLICE("reply", verdict->reply),
		FIELD_TEXT("score", verdict->is_spam_tested
					    ? arena_printf(&op->arena, "%.2f", verdict->spam_score)
					    : ""),
		FIELD_U64("removed", verdict->removed_count),
		FIELD_U64("added", verdict->added_count));
}

static bool any_applies_to(const struct scanners *scanners, const struct scan_request *request)
{
	for (size_t i = 0; scanners && i < scanners->count; i++)
		if (applies_to(&scanners->filters[i], request))
			return true;
	return false;
}

/* Returns the client's confirmed reverse name. Filters do not judge a logged-in user by the IP
 * address, so a submission does not wait for the DNS. */
static struct slice find_client_name(
	struct op *op, struct resolver *resolver, const struct scan_request *request)
{
	struct slice address = request->client_address, name;
	if (slice_equal(address, SLICE("127.0.0.1")) || slice_equal(address, SLICE("::1")))
		return SLICE("localhost");
	if (request->login.len)
		return SLICE_NONE;
	struct error *err = reverse_name_find(op, resolver, address, &name);
	if (err)
		log_info(op, "reverse-lookup-failed", FIELD_SLICE("peer", address),
			FIELD_ERROR(op, err));
	return name;
}

void scan_message(struct op *op, struct scanners *scanners, const struct scan_request *request,
	struct scan_verdict *ret_verdict)
{
	*ret_verdict =
		(struct scan_verdict){.content = request->content, .sender = request->sender};
	if (!any_applies_to(scanners, request))
		return;
	struct scan scan = {.op = op,
		.hostname = scanners->hostname,
		.request = request,
		.verdict = *ret_verdict,
		.recipients = ARENA_ARRAY(&op->arena, struct slice, request->recipient_count),
		.recipient_count = request->recipient_count,
		.rejections = buf_in(&op->arena)};
	for (size_t i = 0; i < request->recipient_count; i++)
		scan.recipients[i] = request->recipients[i];
	draft_init(&scan.draft, &op->arena, request->content);
	uint64_t begun_ns = clock_monotonic_ns(), deadline_ns = op->deadline_ns;
	op->deadline_ns = begun_ns + REVERSE_LOOKUP_MAX_NS;
	scan.client_name = find_client_name(op, scanners->resolver, request);
	op->deadline_ns = begun_ns + SCAN_MAX_NS;
	ask_filters(&scan, scanners);
	uint64_t taken_ns = clock_monotonic_ns() - begun_ns;
	op->deadline_ns = deadline_ns ? deadline_ns + taken_ns : 0;
	metric_observe_ns(&duration, taken_ns);
	finish(&scan);
	report(op, &scan.verdict);
	*ret_verdict = scan.verdict;
}

bool scan_is_failing(struct arena *arena)
{
	return health_signal_finding(&filter_health, arena) != NULL;
}
