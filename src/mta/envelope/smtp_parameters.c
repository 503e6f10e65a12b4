/* The parameters of MAIL and RCPT. */

#include "mta/envelope/smtp_parameters.h"

#include "base/clock.h"
#include "base/rfc3339.h"
#include "mta/envelope/smtp_config.h"
#include "mta/envelope/smtp_path.h"
#include "storage/schema/queue.h"

static bool take_size(struct mail_parameters *given, struct slice value)
{
	return value.len <= 20 && slice_parse_u64(value, &given->declared_size);
}

static bool take_body(struct mail_parameters *given, struct slice value)
{
	given->is_binary = slice_equal_nocase(value, SLICE("BINARYMIME"));
	return given->is_binary || slice_equal_nocase(value, SLICE("7BIT")) ||
	       slice_equal_nocase(value, SLICE("8BITMIME"));
}

static bool take_utf8(struct mail_parameters *given, struct slice value)
{
	given->is_utf8 = true;
	return !value.ptr;
}

static bool take_ret(struct mail_parameters *given, struct slice value)
{
	return slice_equal_nocase(value, SLICE("FULL")) || slice_equal_nocase(value, SLICE("HDRS"));
}

static bool take_envid(struct mail_parameters *given, struct slice value)
{
	return value.len <= 100 && smtp_is_xtext(value);
}

static bool take_auth(struct mail_parameters *given, struct slice value)
{
	return value.len <= 500 && smtp_is_xtext(value);
}

static bool take_notify(struct mail_parameters *given, struct slice value)
{
	return value.len && smtp_is_notify(value);
}

/* Checks an ORCPT value, such as "rfc822;user+40example.org". */
static bool take_orcpt(struct mail_parameters *given, struct slice value)
{
	size_t semicolon = slice_find_char(value, ';');
	return value.len <= 500 && semicolon && semicolon < value.len;
}

static bool take_requiretls(struct mail_parameters *given, struct slice value)
{
	given->requires_tls = true;
	return !value.ptr;
}

static bool take_priority(struct mail_parameters *given, struct slice value)
{
	bool is_negative = slice_starts_with(value, SLICE("-"));
	struct slice digit = slice_from(value, is_negative || slice_starts_with(value, SLICE("+")));
	if (digit.len != 1 || !ascii_is_digit(AT(digit, 0)))
		return false;
	given->priority = (AT(digit, 0) - '0') * (is_negative ? -1 : 1);
	return true;
}

/* HOLDFOR and HOLDUNTIL exclude each other. A time in the past means at once. */
static bool hold_until(struct mail_parameters *given, int64_t seconds)
{
	int64_t latest = (int64_t)(clock_realtime_us() / US_PER_S + smtp_config.max_hold_ms / 1000);
	if (given->release_us || seconds > latest + 1)
		return false;
	given->release_us = (uint64_t)MAX_OF(seconds, 1) * US_PER_S;
	return true;
}

static bool take_holdfor(struct mail_parameters *given, struct slice value)
{
	uint32_t seconds;
	return slice_parse_u32(value, &seconds) && seconds <= smtp_config.max_hold_ms / 1000 &&
	       hold_until(given, (int64_t)(clock_realtime_us() / US_PER_S) + seconds + 1);
}

static bool take_holduntil(struct mail_parameters *given, struct slice value)
{
	int64_t seconds;
	return rfc3339_parse(value, &seconds) && hold_until(given, seconds);
}

struct parameter_row {
	struct slice name;
	bool (*take)(struct mail_parameters *given, struct slice value);
	unsigned needs; /* the enum smtp_offer that the parameter requires; 0: none */
};

static const struct parameter_row mail_parameters[] = {
	{SLICE_INIT("SIZE"), take_size},
	{SLICE_INIT("BODY"), take_body},
	{SLICE_INIT("SMTPUTF8"), take_utf8},
	{SLICE_INIT("RET"), take_ret},
	{SLICE_INIT("ENVID"), take_envid},
	{SLICE_INIT("AUTH"), take_auth},
	{SLICE_INIT("REQUIRETLS"), take_requiretls, OFFERS_REQUIRETLS},
	{SLICE_INIT("MT-PRIORITY"), take_priority, OFFERS_PRIORITY},
	{SLICE_INIT("HOLDFOR"), take_holdfor, OFFERS_HOLD},
	{SLICE_INIT("HOLDUNTIL"), take_holduntil, OFFERS_HOLD},
};

static const struct parameter_row rcpt_parameters[] = {
	{SLICE_INIT("NOTIFY"), take_notify},
	{SLICE_INIT("ORCPT"), take_orcpt},
};

static const struct parameter_row *row_find(
	const struct parameter_row *rows, size_t count, struct slice name)
{
	for (size_t i = 0; i < count; i++)
		if (slice_equal_nocase(rows[i].name, name))
			return &rows[i];
	return NULL;
}

/* Returns NULL, or the SMTP reply that refuses the parameters. Each parameter may appear only
 * once. */
static const char *take_parameters(struct mail_parameters *given, unsigned offers,
	struct slice rest, const struct parameter_row *rows, size_t count)
{
	unsigned seen = 0;
	struct smtp_parameter parameter;
	while (smtp_next_parameter(&rest, &parameter)) {
		const struct parameter_row *row = row_find(rows, count, parameter.name);
		if (!row || (row->needs & ~offers))
			return "555 5.5.4 Unknown parameter";
		unsigned bit = 1u << (row - rows);
		if (seen & bit || !row->take(given, parameter.value))
			return "501 5.5.4 Invalid parameter";
		seen |= bit;
	}
	return NULL;
}

const char *smtp_read_mail_parameters(
	struct slice text, unsigned offers, struct mail_parameters *ret_given)
{
	*ret_given = (struct mail_parameters){0};
	return take_parameters(
		ret_given, offers, text, mail_parameters, ARRAY_SIZE(mail_parameters));
}

const char *smtp_check_rcpt_parameters(struct slice text)
{
	return take_parameters(&(struct mail_parameters){0}, 0, text, rcpt_parameters,
		ARRAY_SIZE(rcpt_parameters));
}

uint8_t mail_parameters_flags(const struct mail_parameters *given)
{
	return (given->is_utf8 ? QUEUE_IS_UTF8 : 0) | (given->is_binary ? QUEUE_IS_BINARY : 0) |
	       (given->requires_tls ? QUEUE_REQUIRES_TLS : 0);
}
