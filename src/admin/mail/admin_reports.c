/* The route that sums up the DMARC and TLS reports on a domain. */

#include "users/activity/reports.h"
#include "admin/admin_private.h"
#include "mail/store/store.h"

#define DAYS_DEFAULT 30
#define SOURCES_MAX 500

static const char *const kinds[] = {[REPORT_DMARC] = "dmarc", [REPORT_TLS] = "tls", NULL};

static const struct admin_field days_query[] = {
	{"days", ADMIN_NUMBER, "Reports on so many past days; default 30", ADMIN_OPTIONAL, 1,
		SENDER_REPORT_DAYS},
	{0}};
static const struct admin_field source_fields[] = {
	{"kind", ADMIN_TEXT, "The kind of report", .choices = kinds},
	{"source", ADMIN_TEXT,
		"DMARC: the IP address that sent in the domain's name. TLS: who sent to the "
		"domain"},
	{"passed", ADMIN_NUMBER, "Messages that passed DMARC, or TLS sessions that succeeded"},
	{"failed", ADMIN_NUMBER, "Those that did not"},
	{"detail", ADMIN_TEXT, "The results of DKIM and SPF, or why TLS failed"},
	{"reporters", ADMIN_TEXTS, "Up to ten senders of these reports, as they name themselves"},
	{0},
};
static const struct admin_field summary_fields[] = {
	{"reports", ADMIN_NUMBER, "The reports that were summed up; at most the newest 2000"},
	{"sources", ADMIN_LIST, "Those with most failures first; at most 500",
		.fields = source_fields},
	{0},
};

static struct error *summarise(struct admin_request *request)
{
	struct domain_info domain;
	struct report_summary summary;
	unsigned days = (unsigned)admin_number_argument(request, "days");
	TRY(domain_get(&request->op, request->context->accounts, request->parts[2], &domain));
	TRY(reports_summarise(&request->op, mail_store_engine(request->context->store), domain.name,
		days ? days : DAYS_DEFAULT, &summary));
	json_t *list = json_array();
	for (size_t i = 0; i < summary.total_count && i < SOURCES_MAX; i++) {
		const struct report_line *line = &summary.totals[i].line;
		json_t *reporters = json_array();
		for (size_t k = 0; k < summary.totals[i].reporter_count; k++)
			json_array_append_new(
				reporters, admin_json_text(summary.totals[i].reporters[k]));
		json_array_append_new(list,
			json_pack("{s:s, s:o, s:I, s:I, s:o, s:o}", "kind",
				kinds[summary.totals[i].kind == REPORT_TLS], "source",
				admin_json_text(line->source), "passed", (json_int_t)line->passed,
				"failed", (json_int_t)line->failed, "detail",
				admin_json_text(line->detail), "reporters", reporters));
	}
	request->answer = json_pack(
		"{s:I, s:o}", "reports", (json_int_t)summary.report_count, "sources", list);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/domains/{domain}/reports", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, summarise, "Sums up the DMARC and TLS reports on a domain", days_query, NULL, summary_fields},
};
/* clang-format on */
const struct admin_routes admin_report_routes = ADMIN_ROUTES(routes);
