#include "mta/mailauth/dmarc_record.h"

#include "mta/mailauth/tags.h"

static const char *const policy_names[] = {"none", "quarantine", "reject"};

const char *dmarc_policy_name(enum dmarc_policy policy)
{
	return policy_names[policy];
}

/* Unlike DKIM's, these tag names are not case-sensitive. */
static struct slice value_of(const struct tag_list *tags, const char *name)
{
	for (size_t i = 0; i < tags->count; i++)
		if (slice_equal_nocase(tags->items[i].name, slice_from_cstr(name)))
			return slice_trim(tags->items[i].value);
	return SLICE_NONE;
}

static bool tag_is(const struct tag_list *tags, const char *name, const char *value)
{
	return slice_equal_nocase(value_of(tags, name), slice_from_cstr(value));
}

/* An absent tag leaves *policy unchanged. Returns false for an invalid value. */
static bool read_policy(const struct tag_list *tags, const char *name, enum dmarc_policy *policy)
{
	for (enum dmarc_policy each = DMARC_NONE; each <= DMARC_REJECT; each++) {
		if (tag_is(tags, name, policy_names[each])) {
			*policy = each;
			return true;
		}
	}
	return !value_of(tags, name).ptr;
}

static enum dmarc_policy lowered(enum dmarc_policy policy)
{
	return policy == DMARC_REJECT ? DMARC_QUARANTINE : DMARC_NONE;
}

bool dmarc_record_parse(struct slice text, struct dmarc_record *ret_record)
{
	struct tag_list tags;
	tags_parse(text, &tags);
	if (!tags.count || tags.items[0].name.ptr != text.ptr ||
		!slice_equal_nocase(tags.items[0].name, SLICE("v")) ||
		!slice_equal(value_of(&tags, "v"), SLICE("DMARC1")))
		return false;
	struct dmarc_record record = {.is_dkim_strict = tag_is(&tags, "adkim", "s"),
		.is_spf_strict = tag_is(&tags, "aspf", "s")};
	if (tag_is(&tags, "psd", "y"))
		record.psd = DMARC_PSD_YES;
	else if (tag_is(&tags, "psd", "n"))
		record.psd = DMARC_PSD_NO;
	bool is_valid = value_of(&tags, "p").ptr && read_policy(&tags, "p", &record.own);
	record.subdomains = record.own;
	is_valid = is_valid && read_policy(&tags, "sp", &record.subdomains);
	record.nonexistent = record.subdomains;
	is_valid = is_valid && read_policy(&tags, "np", &record.nonexistent);
	/* A record with an invalid policy counts as p=none if it requests reports (4.10.1). */
	struct slice reports = value_of(&tags, "rua");
	record.has_policy = is_valid || slice_find_char(reports, ':') < reports.len;
	if (!is_valid)
		record.own = record.subdomains = record.nonexistent = DMARC_NONE;
	/* pct=0 is how RFC 7489 expressed test mode. */
	if (tag_is(&tags, "t", "y") || tag_is(&tags, "pct", "0")) {
		record.own = lowered(record.own);
		record.subdomains = lowered(record.subdomains);
		record.nonexistent = lowered(record.nonexistent);
	}
	*ret_record = record;
	return true;
}
