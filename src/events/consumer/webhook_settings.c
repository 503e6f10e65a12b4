#include "base/secret_file.h"
#include "base/text_file.h"
#include "storage/bus/rabbitmq/exchange.h"
#include "events/consumer/webhook_private.h"
#include "wire/http/http.h"

struct webhook_config webhook_config = {.connect_ms = 3000, .timeout_ms = 10000, .workers = 4};

/* clang-format off */
const struct setting webhook_settings[] = {
	{"webhook.hooks", SETTING_FILE, &webhook_config.hooks, .default_value = "",
		.help = "File that lists webhooks, one per line: name, URL, key file and events. The URL may name an AMQP exchange."},
	{"webhook.ca_file", SETTING_CERTIFICATE_FILE, &webhook_config.ca_file, .default_value = "",
		.help = "CA certificates for verifying receivers. Empty uses the system's."},
	{"webhook.connect_timeout", SETTING_DURATION, &webhook_config.connect_ms, .default_value = "3 s", .min = 10, .max = 600000,
		.help = "Connection timeout."},
	{"webhook.timeout", SETTING_DURATION, &webhook_config.timeout_ms, .default_value = "10 s", .min = 10, .max = 600000,
		.help = "Total timeout of one request."},
	{"webhook.workers", SETTING_NUMBER, &webhook_config.workers, .default_value = "4", .min = 1, .max = 64,
		.help = "Maximum concurrent requests per receiver. Each is for a different account."},
	{},
};
/* clang-format on */

#define HOOKS_FILE_MAX KIB(64)
#define NAME_BYTES_MAX 40

static const struct {
	struct slice name;
	enum webhook_event event;
} events[] = {{SLICE_INIT("delivered"), WEBHOOK_DELIVERED}, {SLICE_INIT("moved"), WEBHOOK_MOVED},
	{SLICE_INIT("flagged"), WEBHOOK_FLAGGED}, {SLICE_INIT("expunged"), WEBHOOK_EXPUNGED},
	{SLICE_INIT("mailbox"), WEBHOOK_MAILBOX}, {SLICE_INIT("acl"), WEBHOOK_ACL},
	{SLICE_INIT("quota"), WEBHOOK_QUOTA}, {SLICE_INIT("sent"), WEBHOOK_SENT},
	{SLICE_INIT("calendar"), WEBHOOK_CALENDAR}, {SLICE_INIT("relayed"), WEBHOOK_RELAYED},
	{SLICE_INIT("delayed"), WEBHOOK_DELAYED}, {SLICE_INIT("bounced"), WEBHOOK_BOUNCED}};

static bool is_name(struct slice name)
{
	for (size_t i = 0; i < name.len; i++) {
		char c = AT(name, i);
		if (!(c >= 'a' && c <= 'z') && !ascii_is_digit(c) && c != '-')
			return false;
	}
	return name.len && name.len <= NAME_BYTES_MAX;
}

unsigned webhook_event_named(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(events); i++)
		if (slice_equal(name, events[i].name))
			return events[i].event;
	return 0;
}

static bool parse_events(struct slice list, unsigned *ret_events)
{
	struct slice word;
	*ret_events = 0;
	while (slice_split(&list, ',', &word)) {
		unsigned event = webhook_event_named(word);
		if (!event)
			return false;
		*ret_events |= event;
	}
	return *ret_events != 0;
}

static bool next_word(struct slice *line, struct slice *ret_word)
{
	*line = slice_trim(*line);
	size_t end = 0;
	while (end < line->len && AT(*line, end) != ' ' && AT(*line, end) != '\t')
		end++;
	*ret_word = slice_range(*line, 0, end);
	*line = slice_from(*line, end);
	return ret_word->len > 0;
}

static struct error *parse_line(
	struct op *op, struct slice line, size_t number, struct webhook_options *ret_options)
{
	struct slice list = SLICE_NONE;
	struct webhook_options options = {0};
	struct exchange_address exchange;
	const char *fault = NULL;
	(void)next_word(&line, &options.name);
	(void)next_word(&line, &options.url);
	(void)next_word(&line, &options.secret_file);
	if (!next_word(&line, &list) || slice_trim(line).len)
		fault = "expected four fields: name, URL, key file, events";
	else if (!is_name(options.name))
		fault = "the name must be at most 40 lower-case letters, digits or '-'";
	else if (exchange_is_url(options.url) &&
		 !exchange_parse_url(&op->arena, options.url, &exchange))
		fault = "an AMQP URL must be amqp[s]://HOST[:PORT][/VHOST]/EXCHANGE";
	else if (!exchange_is_url(options.url) && !http_is_url(options.url))
		fault = "the URL must start with http:// or https:// and contain no user name";
	else if (!parse_events(list, &options.events))
		fault = "events must be a comma-separated list of delivered, moved, flagged, "
			"expunged, mailbox, acl, quota, sent, calendar, relayed, delayed and "
			"bounced";
	*ret_options = options;
	return fault ? op_fail(op, ERR_INVALID, "line %zu: %s", number, fault) : NULL;
}

struct error *webhooks_parse(struct op *op, struct slice text,
	struct webhook_options ret_options[static WEBHOOKS_MAX], size_t *ret_count)
{
	struct slice line;
	size_t count = 0;
	for (size_t number = 1; slice_split(&text, '\n', &line); number++) {
		line = slice_trim(line);
		if (!line.len || AT(line, 0) == '#')
			continue;
		if (count == WEBHOOKS_MAX)
			return op_fail(op, ERR_INVALID, "line %zu: more than %d webhooks", number,
				WEBHOOKS_MAX);
		TRY(parse_line(op, line, number, &ret_options[count]));
		for (size_t i = 0; i < count; i++)
			if (slice_equal(ret_options[i].name, ret_options[count].name))
				return op_fail(op, ERR_INVALID, "line %zu: duplicate name", number);
		count++;
	}
	*ret_count = count;
	return NULL;
}

struct error *webhooks_read(
	struct op *op, struct webhook_options ret_options[static WEBHOOKS_MAX], size_t *ret_count)
{
	struct slice text;
	const char *path = webhook_config.hooks;
	*ret_count = 0;
	if (!path || !*path)
		return NULL;
	TRY(text_file_read(op, path, HOOKS_FILE_MAX, &text));
	struct error *err = webhooks_parse(op, text, ret_options, ret_count);
	for (size_t i = 0; !err && i < *ret_count; i++) {
		const char *secret;
		err = secret_file_read(
			op, arena_cstr(&op->arena, ret_options[i].secret_file), &secret);
		if (!err && exchange_is_url(ret_options[i].url) && !strchr(secret, ':'))
			err = op_fail(op, ERR_INVALID, SLICE_FMT " must contain USER:PASSWORD",
				SLICE_ARG(ret_options[i].secret_file));
	}
	return err ? op_fail(op, ERR_INVALID, "%s: %s", path, error_chain(&op->arena, err)) : NULL;
}
