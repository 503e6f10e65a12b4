/* This route collects the reasons why a domain's mail may not arrive, and orders them by how likely
 * each is to be the cause. The route changes nothing, because anyone can forge a report. */

#include <stdlib.h>

#include "base/clock.h"
#include "admin/admin_view.h"
#include "admin/mail/admin_dkim.h"
#include "admin/mail/admin_domain_dns.h"
#include "format/text/charset.h"
#include "mail/store/store.h"
#include "users/activity/mail_log.h"
#include "users/activity/reports.h"

#define DAYS 7
#define LOG_TIME_NS (10 * NS_PER_S)
#define PROVIDERS_MAX 100
#define REPORT_LINES_MAX 5
#define BLOCK_LISTS_MAX 4
#define DEFAULT_BLOCK_LISTS "zen.spamhaus.org,bl.spamcop.net"

/* A fault outweighs its symptoms, and what this server measures outweighs what an outside server
 * reports. */
enum weight {
	WEIGHT_OTHER_REFUSAL = 10,
	WEIGHT_TLS_REPORT = 20,
	WEIGHT_DMARC_REPORT = 30,
	WEIGHT_POLICY_REFUSAL = 40,
	WEIGHT_INBOUND_RECORD = 50,
	WEIGHT_DMARC_RECORD = 60,
	WEIGHT_SENDING_RECORD = 70,
	WEIGHT_LISTING = 80,
	WEIGHT_NAMED_BY_PROVIDER = 100, /* added if a refusal mentions the fault */
};

enum source { FROM_DNS, FROM_BLOCK_LIST, FROM_DMARC, FROM_TLS, FROM_REFUSALS };
static const char *const sources[] = {
	"dns", "block_list", "dmarc_report", "tls_report", "refusals", NULL};

static const struct admin_field diagnosis_query[] = {
	{"block_lists", ADMIN_TEXT,
		"Up to four DNS zones, separated by commas; default " DEFAULT_BLOCK_LISTS,
		ADMIN_OPTIONAL, 1, 500},
	{0},
};
static const struct admin_field finding_fields[] = {
	{"source", ADMIN_TEXT, "Where it comes from", .choices = sources},
	{"text", ADMIN_TEXT, "In words"},
	{0},
};
static const struct admin_field diagnosis_fields[] = {
	{"cause", ADMIN_TEXT, "The first finding; null if there is none", ADMIN_NULLABLE},
	{"findings", ADMIN_LIST, "The likeliest cause first", .fields = finding_fields},
	{"unchecked", ADMIN_TEXTS, "What could not be checked, and may hide a cause"},
	{0},
};

struct finding {
	enum source source;
	unsigned weight;
	size_t order;
	const char *text;
};

/* The delivery results for the recipients in one domain. */
struct provider {
	struct slice domain;
	uint64_t bounced, delayed;
	/* The latest refusal by policy, or else the latest of any kind. */
	struct slice reply;
	bool is_by_policy;
};

struct diagnosis {
	struct admin_request *request;
	struct arena arena; /* outlasts the pages of the mail log */
	struct domain_dns dns;
	struct admin_view view;
	struct provider *providers;
	size_t provider_count;
	bool has_more_providers;
	struct finding *findings;
	size_t count;
	json_t *unchecked;
};

static void add_finding(struct diagnosis *d, enum source source, unsigned weight, const char *text)
{
	const size_t order = d->count;
	*ARENA_PUSH(&d->arena, d->findings, d->count) =
		(struct finding){source, weight, order, text};
}

static void add_unchecked(struct diagnosis *d, const char *text)
{
	json_array_append_new(d->unchecked, admin_json_text(slice_from_cstr(text)));
}

/* ---- Refusals ---- */

/* Returns true if the event is about mail that the domain has sent to another server. The mail is
 * attributed by its login; the envelope sender, which can be forged, is used only if the operator
 * asks. Forwarded mail is excluded, because the targets of a user's forward are private. */
static bool is_own_outbound(struct diagnosis *d, uint64_t at_us, const struct mail_event *event)
{
	if (!uuid_is_nil(event->account) || !slice_equal(event->recipient, event->target))
		return false;
	if (!d->request->caller.domains.len && domain_set_has(d->dns.domain, event->sender))
		return true;
	return admin_view_has(&d->view, event->tenants.user, event->user, at_us, true);
}

static struct provider *find_provider(struct diagnosis *d, struct slice domain)
{
	for (size_t i = 0; i < d->provider_count; i++)
		if (slice_equal_nocase(d->providers[i].domain, domain))
			return &d->providers[i];
	return NULL;
}

/* The enhanced status codes X.7.X mean a refusal by policy (RFC 3463 3.8). */
static bool is_by_policy(struct arena *arena, struct slice reply)
{
	return utf8_contains(arena, reply, SLICE("5.7.")) ||
	       utf8_contains(arena, reply, SLICE("4.7."));
}

static bool take_event(void *context, uint64_t at_us, struct mail_event *event)
{
	struct diagnosis *d = context;
	const bool is_refusal = event->outcome == MAIL_BOUNCED || event->outcome == MAIL_DELAYED;
	if (!is_refusal || !is_own_outbound(d, at_us, event))
		return true;
	const struct slice domain = domain_of_name(event->target);
	struct provider *provider = find_provider(d, domain);
	d->has_more_providers |= !provider && d->provider_count == PROVIDERS_MAX;
	if (!provider && d->has_more_providers)
		return true;
	if (!provider) {
		provider = ARENA_PUSH(&d->arena, d->providers, d->provider_count);
		*provider = (struct provider){arena_dup(&d->arena, domain)};
	}

	provider->bounced += event->outcome == MAIL_BOUNCED;
	provider->delayed += event->outcome == MAIL_DELAYED;
	const bool is_policy = is_by_policy(&d->request->op.arena, event->reason);
	if (!provider->reply.len || (is_policy && !provider->is_by_policy)) {
		provider->reply = arena_dup(&d->arena, event->reason);
		provider->is_by_policy = is_policy;
	}
	return true;
}

static struct error *find_refusals(struct diagnosis *d)
{
	struct op *op = &d->request->op;
	const uint64_t end_ns = clock_monotonic_ns() + LOG_TIME_NS;
	struct mail_search search = {
		clock_realtime_us() - DAYS * 86400 * US_PER_S, .visit = take_event, .context = d};
	TRY(admin_view_open(d->request, d->dns.domain, &d->view));
	do
		TRY(mail_log_search(op, mail_store_engine(d->request->context->store), &search));
	while (!uuid_is_nil(search.position) && clock_monotonic_ns() < end_ns);
	if (!mail_log_is_on())
		add_unchecked(
			d, "New refusals are not recorded, because activity.mail_log is off.");
	if (!uuid_is_nil(search.position) || d->has_more_providers)
		add_unchecked(d, "Only the newest refusals were read.");

	for (size_t i = 0; i < d->provider_count; i++) {
		const struct provider *one = &d->providers[i];
		add_finding(d, FROM_REFUSALS,
			one->is_by_policy ? WEIGHT_POLICY_REFUSAL : WEIGHT_OTHER_REFUSAL,
			arena_printf(&d->arena,
				"Mail to " SLICE_FMT
				": %llu bounced, %llu delayed, with: " SLICE_FMT,
				SLICE_ARG(one->domain), (unsigned long long)one->bounced,
				(unsigned long long)one->delayed, SLICE_ARG(one->reply)));
	}
	return NULL;
}

/* ---- DNS ---- */

/* `words` is a comma-separated list of the lower-case words by which a refusal would name the
 * fault. A provider's refusal that contains one of the words adds to the weight. */
static void judge(struct diagnosis *d, enum source source, unsigned weight, const char *words,
	const struct domain_record *record)
{
	const char *text = arena_printf(
		&d->arena, SLICE_FMT ": %s", SLICE_ARG(record->name), record->explanation);
	if (record->status == RECORD_LOOKUP_FAILED)
		add_unchecked(d, text);
	if (record->status == RECORD_OK || record->status == RECORD_LOOKUP_FAILED)
		return;

	bool is_named = false;
	struct slice rest = words ? slice_from_cstr(words) : SLICE_NONE;
	for (struct slice word; words && slice_split(&rest, ',', &word);)
		for (size_t i = 0; i < d->provider_count; i++)
			is_named |=
				utf8_contains(&d->request->op.arena, d->providers[i].reply, word);
	add_finding(d, source, weight + (is_named ? WEIGHT_NAMED_BY_PROVIDER : 0), text);
}

static void judge_records(struct diagnosis *d)
{
	struct op *op = &d->request->op;
	struct resolver *resolver = d->request->context->resolver;
	for (size_t i = 0; i < d->dns.count; i++) {
		const struct domain_record *record = &d->dns.records[i];
		if (!i) /* The MX records come first, and share one status. */
			judge(d, FROM_DNS, WEIGHT_INBOUND_RECORD, NULL, record);
		else if (record->purpose == RECORD_SPF)
			judge(d, FROM_DNS, WEIGHT_SENDING_RECORD, "spf", record);
		else if (record->purpose == RECORD_DMARC)
			judge(d, FROM_DNS, WEIGHT_DMARC_RECORD, "dmarc", record);
		else if (record->purpose == RECORD_DKIM && record->key->state == DKIM_KEY_ACTIVE)
			judge(d, FROM_DNS, WEIGHT_SENDING_RECORD, "dkim", record);
	}
	if (d->dns.count && d->dns.records->status == RECORD_LOOKUP_FAILED)
		add_finding(d, FROM_DNS, WEIGHT_INBOUND_RECORD,
			"The MX lookup failed. Check the domain's name servers, and the setting "
			"dns.resolvers.");
	if (!d->dns.has_active_key)
		judge(d, FROM_DNS, WEIGHT_DMARC_RECORD, "dkim",
			&(struct domain_record){.name = d->dns.domain,
				.status = RECORD_MISSING,
				.explanation = "No DKIM key is active, so mail is not signed."});

	const struct domain_record tlsa = domain_dns_check_tlsa(op, resolver, &d->dns);
	if (tlsa.status != RECORD_MISSING)
		judge(d, FROM_DNS, WEIGHT_INBOUND_RECORD, NULL, &tlsa);
	if (d->dns.origin_count) {
		const struct domain_record ptr = domain_dns_check_reverse(op, resolver, &d->dns);
		judge(d, FROM_DNS, WEIGHT_SENDING_RECORD, "ptr,reverse,rdns,5.7.25", &ptr);
	}
}

static struct error *ask_block_lists(struct diagnosis *d)
{
	struct op *op = &d->request->op;
	struct slice rest = admin_argument(d->request, "block_lists"), zone;
	rest = rest.len ? rest : SLICE(DEFAULT_BLOCK_LISTS);
	if (!d->dns.origin_count) {
		add_unchecked(d, "Block lists were not asked, because a relay sends the mail.");
		return NULL;
	}
	for (size_t count = 0; slice_split(&rest, ',', &zone); count++) {
		if (count == BLOCK_LISTS_MAX)
			return op_fail(
				op, ERR_INVALID, "more than %d block lists", BLOCK_LISTS_MAX);
		TRY(domain_normalise(op, slice_trim(zone), &zone));
		const struct domain_record listing = domain_dns_check_block_list(
			op, d->request->context->resolver, &d->dns, zone);
		judge(d, FROM_BLOCK_LIST, WEIGHT_LISTING,
			arena_printf(&op->arena,
				SLICE_FMT
				",blocklist,block list,blacklist,black list,dnsbl,spamhaus",
				SLICE_ARG(zone)),
			&listing);
	}
	return NULL;
}

/* ---- Reports ---- */

static struct error *read_reports(struct diagnosis *d)
{
	struct report_summary summary;
	size_t shown[] = {[REPORT_DMARC] = 0, [REPORT_TLS] = 0};
	TRY(reports_summarise(&d->request->op, mail_store_engine(d->request->context->store),
		d->dns.domain, DAYS, &summary));
	if (!summary.report_count)
		add_unchecked(d, "No DMARC or TLS report on the last 7 days has arrived.");

	for (size_t i = 0; i < summary.total_count; i++) {
		const struct report_total *total = &summary.totals[i];
		const struct report_line *line = &total->line;
		const bool is_tls = total->kind == REPORT_TLS;
		if (!line->failed || shown[is_tls]++ >= REPORT_LINES_MAX)
			continue;
		add_finding(d, is_tls ? FROM_TLS : FROM_DMARC,
			is_tls ? WEIGHT_TLS_REPORT : WEIGHT_DMARC_REPORT,
			arena_printf(&d->arena,
				SLICE_FMT " reports %llu %s from " SLICE_FMT ": " SLICE_FMT,
				SLICE_ARG(total->reporters[0]), (unsigned long long)line->failed,
				is_tls ? "failed TLS sessions" : "DMARC failures of mail",
				SLICE_ARG(line->source), SLICE_ARG(line->detail)));
	}
	return NULL;
}

/* ---- The route ---- */

static int likeliest_first(const void *left, const void *right)
{
	const struct finding *a = left, *b = right;
	if (a->weight != b->weight)
		return a->weight < b->weight ? 1 : -1;
	return a->order < b->order ? -1 : a->order > b->order;
}

static struct error *collect(struct diagnosis *d)
{
	TRY(admin_domain_dns_check(d->request, &d->dns));
	TRY(find_refusals(d));
	judge_records(d);
	TRY(ask_block_lists(d));
	TRY(read_reports(d));
	if (d->count)
		qsort(d->findings, d->count, sizeof(*d->findings), likeliest_first);

	json_t *findings = json_array();
	for (size_t i = 0; i < d->count; i++)
		json_array_append_new(findings,
			json_pack("{s:s, s:o}", "source", sources[d->findings[i].source], "text",
				admin_json_text(slice_from_cstr(d->findings[i].text))));
	d->request->answer = json_pack("{s:O?, s:o, s:O}", "cause",
		json_object_get(json_array_get(findings, 0), "text"), "findings", findings,
		"unchecked", d->unchecked);
	return NULL;
}

static struct error *diagnose(struct admin_request *request)
{
	json_auto_t *unchecked = json_array();
	struct diagnosis d = {.request = request, .unchecked = unchecked};
	struct error *err = collect(&d);
	arena_done(&d.arena);
	return err;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/domains/{domain}/diagnosis", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 200, diagnose, "Names the likeliest reason why a domain's mail does not arrive", diagnosis_query, NULL, diagnosis_fields, .waits_for_dns = true},
};
/* clang-format on */
const struct admin_routes admin_diagnosis_routes = ADMIN_ROUTES(routes);
