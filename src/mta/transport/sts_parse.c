/* Parses MTA-STS records and policies (RFC 8461 3.1, 3.2 and 4.1). */

#include "mta/transport/sts.h"

#define MAX_AGE_MAX_S 31557600

static bool parse_id(struct slice record, struct slice *ret_id)
{
	struct slice field;
	while (slice_split(&record, ';', &field)) {
		field = slice_trim(field);
		if (!slice_starts_with(field, SLICE("id=")))
			continue;
		*ret_id = slice_from(field, 3);
		for (size_t i = 0; i < ret_id->len; i++)
			if (!ascii_is_alpha(AT(*ret_id, i)) && !ascii_is_digit(AT(*ret_id, i)))
				return false;
		return ret_id->len && ret_id->len <= STS_ID_MAX;
	}
	return false;
}

bool sts_parse_records(const struct dns_answer *answer, struct slice *ret_id)
{
	size_t count = 0;
	bool is_valid = false;
	for (size_t i = 0; i < answer->count; i++) {
		struct slice record = answer->records[i].data;
		struct slice version = slice_range(record, 0, slice_find_char(record, ';'));
		if (slice_equal(slice_trim(version), SLICE("v=STSv1"))) {
			count++;
			is_valid = parse_id(record, ret_id);
		}
	}
	return count == 1 && is_valid;
}

/* Takes lines off *rest up to the next one with this key. */
static bool next_value(struct slice *rest, struct slice key, struct slice *ret_value)
{
	struct slice line;
	while (slice_split(rest, '\n', &line)) {
		size_t colon = slice_find_char(line, ':');
		if (colon < line.len && slice_equal(slice_range(line, 0, colon), key)) {
			*ret_value = slice_trim(slice_from(line, colon + 1));
			return true;
		}
	}
	return false;
}

static struct slice first_value(struct slice text, struct slice key)
{
	struct slice value;
	return next_value(&text, key, &value) ? value : SLICE("");
}

bool sts_parse_policy(struct slice text, struct sts_policy *ret_policy)
{
	struct sts_policy policy = {.text = text};
	if (text.len > STS_POLICY_MAX ||
		!slice_equal(first_value(text, SLICE("version")), SLICE("STSv1")) ||
		!slice_parse_u64(first_value(text, SLICE("max_age")), &policy.max_age_s))
		return false;
	policy.max_age_s = MIN_OF(policy.max_age_s, MAX_AGE_MAX_S);
	struct slice mode = first_value(text, SLICE("mode"));
	if (slice_equal(mode, SLICE("enforce")))
		policy.mode = STS_ENFORCE;
	else if (slice_equal(mode, SLICE("testing")))
		policy.mode = STS_TESTING;
	else if (!slice_equal(mode, SLICE("none")))
		return false;
	if (policy.mode != STS_NONE && !first_value(text, SLICE("mx")).len)
		return false;
	*ret_policy = policy;
	return true;
}

bool sts_allows_host(const struct sts_policy *policy, struct slice host)
{
	struct slice parent = slice_from(host, slice_find_char(host, '.'));
	struct slice rest = policy->text;
	struct slice pattern;
	while (next_value(&rest, SLICE("mx"), &pattern))
		if (slice_starts_with(pattern, SLICE("*."))
				? slice_equal_nocase(slice_from(pattern, 1), parent)
				: slice_equal_nocase(pattern, host))
			return true;
	return false;
}
