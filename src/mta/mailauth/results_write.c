#include "mta/mailauth/results_write.h"

#include "base/buf.h"
#include "mta/mailauth/dmarc_record.h"

/* With this limit, three values and a reason fit into a line of 998 characters. */
#define VALUE_MAX 253

static bool is_token_char(char c)
{
	return ascii_is_alpha(c) || ascii_is_digit(c) || c == '-' || c == '_' || c == '.';
}

/* Filters often search this field as plain text, so quoting is not enough: a sender's characters
 * that could read as another result are replaced. */
static void write_value(struct buf *out, struct slice text)
{
	text = slice_range(text, 0, VALUE_MAX);
	bool is_token = text.len > 0;
	for (size_t i = 0; i < text.len; i++)
		is_token = is_token && is_token_char(AT(text, i));
	if (!is_token)
		buf_append_char(out, '"');
	for (size_t i = 0; i < text.len; i++) {
		char c = AT(text, i);
		if (!is_token_char(c) && !(c && strchr("+/:[]", c)))
			c = '?';
		buf_append_char(out, c);
	}
	if (!is_token)
		buf_append_char(out, '"');
}

static void write_property(struct buf *out, const char *name, struct slice value)
{
	if (!value.len)
		return;
	buf_printf(out, " %s=", name);
	write_value(out, value);
}

/* `reason` is our own text. */
static void write_result(
	struct buf *out, const char *method, enum auth_result result, const char *reason)
{
	buf_printf(out, ";\r\n\t%s=%s", method, auth_result_name(result));
	if (reason)
		buf_printf(out, " reason=\"%s\"", reason);
}

struct slice results_write(struct arena *arena, struct slice server_name,
	struct slice client_address, const struct auth_results *results)
{
	struct buf out = buf_in(arena);
	buf_append(&out, SLICE("Authentication-Results: "));
	write_value(&out, server_name);

	const struct spf_result *spf = &results->spf;
	write_result(&out, "spf", spf->result, spf->reason);
	write_property(&out, spf->is_helo ? "smtp.helo" : "smtp.mailfrom", spf->domain);

	if (!results->dkim_count)
		write_result(&out, "dkim", AUTH_NONE, NULL);
	for (size_t i = 0; i < results->dkim_count; i++) {
		const struct dkim_result *dkim = &results->dkim[i];
		write_result(&out, "dkim", dkim->result, dkim->reason);
		write_property(&out, "header.d", dkim->domain);
		write_property(&out, "header.s", dkim->selector);
		write_property(&out, "header.a", dkim->algorithm);
		write_property(&out, "header.b", dkim->signature);
	}
	for (size_t i = 0; i < results->dmarc_count; i++) {
		const struct dmarc_result *dmarc = &results->dmarc[i];
		write_result(&out, "dmarc", dmarc->result,
			dmarc->is_overridden ? "overridden by a trusted ARC sealer"
					     : dmarc->reason);
		write_property(&out, "header.from", dmarc->domain);
		if (dmarc->result == AUTH_FAIL)
			write_property(&out, "policy.dmarc",
				slice_from_cstr(dmarc_policy_name(dmarc->policy)));
	}
	write_result(&out, "arc", results->arc.result, results->arc.reason);
	write_property(&out, "smtp.remote-ip", client_address);
	buf_append(&out, SLICE("\r\n"));
	return buf_as_slice(&out);
}
