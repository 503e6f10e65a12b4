/* Parses a DMARC aggregate report with expat. Unknown elements and namespaces are ignored. */

#include <expat.h>

#include "users/activity/report.h"

#define PATH_BYTES_MAX 256
#define TEXT_MAX 256

enum value {
	REPORTER,
	REPORT_ID,
	BEGIN,
	DOMAIN,
	/* The remaining values belong to the current record. */
	SOURCE,
	COUNT,
	ALIGNED_DKIM,
	ALIGNED_SPF,
	DKIM_DOMAIN,
	DKIM_RESULT,
	SPF_DOMAIN,
	SPF_RESULT,
	VALUE_COUNT,
};

static const char *const paths[VALUE_COUNT] = {
	[REPORTER] = "/feedback/report_metadata/org_name",
	[REPORT_ID] = "/feedback/report_metadata/report_id",
	[BEGIN] = "/feedback/report_metadata/date_range/begin",
	[DOMAIN] = "/feedback/policy_published/domain",
	[SOURCE] = "/feedback/record/row/source_ip",
	[COUNT] = "/feedback/record/row/count",
	[ALIGNED_DKIM] = "/feedback/record/row/policy_evaluated/dkim",
	[ALIGNED_SPF] = "/feedback/record/row/policy_evaluated/spf",
	[DKIM_DOMAIN] = "/feedback/record/auth_results/dkim/domain",
	[DKIM_RESULT] = "/feedback/record/auth_results/dkim/result",
	[SPF_DOMAIN] = "/feedback/record/auth_results/spf/domain",
	[SPF_RESULT] = "/feedback/record/auth_results/spf/result",
};

struct parsing {
	XML_Parser parser;
	struct arena *arena;
	struct report *report;
	struct buf path, text;
	struct slice values[VALUE_COUNT];
	struct slice signer; /* the record's first domain with a valid signature */
	const char *fault;
};

static void refuse(struct parsing *p, const char *fault)
{
	p->fault = fault;
	XML_StopParser(p->parser, XML_FALSE);
}

static bool passes(const struct parsing *p, enum value value)
{
	return slice_equal_nocase(p->values[value], SLICE("pass"));
}

static void describe(struct buf *out, const char *method, bool is_aligned, struct slice domain)
{
	if (is_aligned)
		buf_printf(out, "%s passes", method);
	else if (domain.len)
		buf_printf(out, "%s passes only for " SLICE_FMT, method, SLICE_ARG(domain));
	else
		buf_printf(out, "%s fails", method);
}

static void end_record(struct parsing *p)
{
	struct buf detail = buf_in(p->arena);
	struct report_line line = {p->values[SOURCE]};
	bool has_passed = passes(p, ALIGNED_DKIM) || passes(p, ALIGNED_SPF);
	describe(&detail, "DKIM", passes(p, ALIGNED_DKIM), p->signer);
	describe(&detail, ", SPF", passes(p, ALIGNED_SPF),
		passes(p, SPF_RESULT) ? p->values[SPF_DOMAIN] : SLICE_NONE);
	line.detail = buf_as_slice(&detail);
	/* A report on a day without mail may have an empty record. */
	if (slice_parse_u64(p->values[COUNT], has_passed ? &line.passed : &line.failed) &&
		(line.passed || line.failed))
		report_add_line(p->arena, p->report, line);
	memset(&p->values[SOURCE], 0, (VALUE_COUNT - SOURCE) * sizeof(struct slice));
	p->signer = SLICE_NONE;
}

static bool is_at(const struct parsing *p, const char *path)
{
	return slice_equal(buf_as_slice(&p->path), slice_from_cstr(path));
}

static void begin_element(void *context, const char *name, const char **attributes)
{
	struct parsing *p = context;
	const char *colon = strrchr(name, ':');
	buf_printf(&p->path, "/%s", colon ? colon + 1 : name);
	p->text.len = 0;
	if (p->path.len > PATH_BYTES_MAX)
		refuse(p, "it is nested too deeply");
}

static void end_element(void *context, const char *name)
{
	struct parsing *p = context;
	for (size_t i = 0; i < VALUE_COUNT; i++)
		if (is_at(p, paths[i]))
			p->values[i] = arena_dup(p->arena, slice_trim(buf_as_slice(&p->text)));
	if (is_at(p, "/feedback/record/auth_results/dkim") && passes(p, DKIM_RESULT) &&
		!p->signer.len)
		p->signer = p->values[DKIM_DOMAIN];
	if (is_at(p, "/feedback/record"))
		end_record(p);

	size_t end = p->path.len;
	while (end && AT(p->path, --end) != '/')
		continue;
	p->path.len = end;
}

static void take_text(void *context, const char *text, int len)
{
	struct parsing *p = context;
	buf_append(&p->text, slice_range(slice_of(text, (size_t)len), 0, TEXT_MAX - p->text.len));
}

/* A document type declaration is refused, because it could declare entities that expand without
 * bounds. */
static void refuse_doctype(void *context, const char *name, const char *system_id,
	const char *public_id, int has_subset)
{
	refuse(context, "it has a document type declaration");
}

struct error *report_parse_dmarc(struct op *op, struct slice xml, struct report *report)
{
	struct parsing p = {
		XML_ParserCreate(NULL), &op->arena, report, buf_in(&op->arena), buf_in(&op->arena)};
	XML_SetUserData(p.parser, &p);
	XML_SetElementHandler(p.parser, begin_element, end_element);
	XML_SetCharacterDataHandler(p.parser, take_text);
	XML_SetStartDoctypeDeclHandler(p.parser, refuse_doctype);
	if (XML_Parse(p.parser, xml.ptr, (int)xml.len, XML_TRUE) != XML_STATUS_OK && !p.fault)
		p.fault = XML_ErrorString(XML_GetErrorCode(p.parser));
	XML_ParserFree(p.parser);
	if (p.fault)
		return op_fail(op, ERR_INVALID, "its XML is invalid: %s", p.fault);
	report->kind = REPORT_DMARC;
	report->reporter = p.values[REPORTER];
	report->id = p.values[REPORT_ID];
	report->domain = p.values[DOMAIN];
	if (!slice_parse_u64(p.values[BEGIN], &report->begin_s))
		report->begin_s = 0;
	return NULL;
}
