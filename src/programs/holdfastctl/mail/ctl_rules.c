/* holdfastctl rules, drop-list, allow-list and dlp: tests the rules, and manages their lists. */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "format/text/encoding.h"
#include "programs/holdfastctl/ctl_run.h"

#define SAMPLE_MAX MIB(50)

static const struct ctl_column rule_columns[] = {{"RULE", "name"}, {"STAGE", "stage"},
	{"LINE", "line", CTL_NUMBER}, {"FIRED", "fired", CTL_NUMBER}, {0}};
static const struct ctl_column fired_columns[] = {{"STAGE", "stage"}, {"RULE", "rule"},
	{"RECIPIENT", "recipient"}, {"ACTIONS", "actions"}, {"MATCH", "match"}, {0}};
static const struct ctl_column outcome_columns[] = {{"RECIPIENT", "recipient"}, {"STAGE", "stage"},
	{"RESULT", "result"}, {"DETAIL", "detail"}, {0}};
static const struct ctl_column sender_columns[] = {
	{"SENDER", "sender"}, {"TYPE", "type"}, {"ADDED", "changed_us", CTL_DATE}, {0}};
static const struct ctl_column pattern_columns[] = {{"NAME", "name"}, {"EXPRESSION", "expression"},
	{"CONTENT", "content"}, {"SENDER", "sender"}, {"RECIPIENTS", "recipients"},
	{"EXPLANATION", "explanation"}, {0}};

static void print_trial(json_t *answer)
{
	json_t *fired = json_object_get(answer, "fired");
	if (json_array_size(fired))
		ctl_print_table(fired, fired_columns);
	else
		puts("No rule fires.");
	putchar('\n');
	ctl_print_table(json_object_get(answer, "outcomes"), outcome_columns);
}

/* Reads the sample message into the request's body. LF line ends, which a saved message usually
 * has, become CRLF, as on the wire. */
static bool read_sample(struct arena *arena, const char *path, json_t *body)
{
	FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "rb");
	struct buf content = buf_in(arena), encoded = buf_in(arena);
	for (int c, last = 0; file && content.len <= SAMPLE_MAX && (c = getc(file)) != EOF;
		last = c) {
		if (c == '\n' && last != '\r')
			buf_append_char(&content, '\r');
		buf_append_char(&content, (char)c);
	}
	const char *problem = !file || ferror(file)      ? strerror(errno)
			      : content.len > SAMPLE_MAX ? "it is larger than 50 MiB"
			      : !content.len             ? "it is empty"
							 : NULL;
	if (file && file != stdin)
		fclose(file);
	if (problem) {
		fprintf(stderr, "holdfastctl: cannot read %s: %s\n", path, problem);
		return false;
	}
	base64_encode(&encoded, buf_as_slice(&content));
	json_object_set_new(body, "message", json_stringn(encoded.ptr, encoded.len));
	return true;
}

static int add_sample(struct ctl *ctl)
{
	const char *path = ctl->arguments[0];
	return !path || read_sample(&ctl->op.arena, path, ctl->body) ? EXIT_SUCCESS : EX_NOINPUT;
}

static int call_sender_list(struct ctl *ctl)
{
	enum { SERVER_ROUTE, DOMAIN_ROUTE, USER_ROUTE };
	AUTO_REPLY(reply);
	/* The sender is taken off the arguments and passed separately, because the routes have the
	 * owner first. */
	char **arguments = ctl->arguments;
	const char *sender = ctl->command->list ? NULL : *ctl->arguments++;
	const char *owner = *ctl->arguments;
	size_t route = !owner ? SERVER_ROUTE : strchr(owner, '@') ? USER_ROUTE : DOMAIN_ROUTE;
	int code = ctl_call(ctl, route, sender, &reply);
	ctl->arguments = arguments;
	if (!code && reply.json)
		ctl_print(ctl, reply.json);
	return code;
}

/* With --sender or --recipients, "content" is sent explicitly, because the server searches the
 * content by default. */
static int choose_targets(struct ctl *ctl)
{
	if (ctl_has(ctl, "--sender") || ctl_has(ctl, "--recipients"))
		json_object_set_new(ctl->body, "content", json_boolean(ctl_has(ctl, "--content")));
	return EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_rule_commands[] = {
	{"rules", "list", "", {"GET /v1/rules"},
		"Lists the rules that this node has loaded, and how often each has fired.",
		"", .run = ctl_run_once, .list = "rules", .columns = rule_columns},
	{"rules", "test", "--to ADDRESS{recipients}... [--from ADDRESS{sender}] [--client IP{client}] [--helo NAME{helo}] [--login ADDRESS{login}] [--listener smtp|submission|lmtp{listener}] [--tls{tls}] [--trusted{trusted}] [--spam-score NUMBER{spam_score}] [FILE]",
		{"POST /v1/rules/test"},
		"Shows which rules would fire for a mail, and what would happen to each recipient. Nothing is sent, stored or counted. FILE is the message, or - for standard input.",
		"--from ann@example.net --to alice@example.org message.eml",
		.allows_empty = true, .prepare = add_sample, .run = ctl_run_once, .print = print_trial},
	{"drop-list", "list", "[DOMAIN|USER]",
		{"GET /v1/drop-list", "GET /v1/domains/{domain}/drop-list", "GET /v1/users/{address}/drop-list"},
		"Lists the denied senders of a domain or a user, or else the global ones.",
		"example.org", .run = call_sender_list, .list = "senders", .columns = sender_columns},
	{"drop-list", "add", "SENDER [DOMAIN|USER]",
		{"PUT /v1/drop-list/{sender}", "PUT /v1/domains/{domain}/drop-list/{sender}", "PUT /v1/users/{address}/drop-list/{sender}"},
		"Blocks an address or a domain as the envelope sender, for a domain or a user, or else for every recipient.",
		"spam.example.net alice@example.org", .run = call_sender_list, .done = "Added $1 to the drop list."},
	{"drop-list", "remove", "SENDER [DOMAIN|USER]",
		{"DELETE /v1/drop-list/{sender}", "DELETE /v1/domains/{domain}/drop-list/{sender}", "DELETE /v1/users/{address}/drop-list/{sender}"},
		"Unblocks a sender by removing it from a drop list.",
		"spam.example.net alice@example.org", .run = call_sender_list, .done = "Removed $1 from the drop list."},
	{"allow-list", "list", "[DOMAIN|USER]",
		{"GET /v1/allow-list", "GET /v1/domains/{domain}/allow-list", "GET /v1/users/{address}/allow-list"},
		"Lists the allowed senders of a domain or a user, or else the global ones.",
		"example.org", .run = call_sender_list, .list = "senders", .columns = sender_columns},
	{"allow-list", "add", "SENDER [DOMAIN|USER]",
		{"PUT /v1/allow-list/{sender}", "PUT /v1/domains/{domain}/allow-list/{sender}", "PUT /v1/users/{address}/allow-list/{sender}"},
		"Lifts the spam verdict from mail whose From has this address or domain, for a domain or a user, or else for every recipient. SPF or DKIM must vouch for the From address.",
		"billing@example.net alice@example.org", .run = call_sender_list, .done = "Added $1 to the allow list."},
	{"allow-list", "remove", "SENDER [DOMAIN|USER]",
		{"DELETE /v1/allow-list/{sender}", "DELETE /v1/domains/{domain}/allow-list/{sender}", "DELETE /v1/users/{address}/allow-list/{sender}"},
		"Removes a sender from an allow list.",
		"billing@example.net alice@example.org", .run = call_sender_list, .done = "Removed $1 from the allow list."},
	{"dlp", "list", "DOMAIN", {"GET /v1/domains/{domain}/dlp"},
		"Lists a domain's DLP patterns.",
		"example.org", .run = ctl_run_once, .list = "patterns", .columns = pattern_columns},
	{"dlp", "set", "DOMAIN NAME REGEX{expression} [--content{content}] [--sender{sender}] [--recipients{recipients}] [--explanation TEXT{explanation}]",
		{"PUT /v1/domains/{domain}/dlp/{dlp_pattern}"},
		"Adds or replaces a pattern, which by default applies to the content. It takes effect through a rule with the condition dlp.",
		"example.org secret 'top.secret'",
		.allows_empty = true, .prepare = choose_targets, .run = ctl_run_once, .done = "Set the pattern $2."},
	{"dlp", "remove", "DOMAIN NAME", {"DELETE /v1/domains/{domain}/dlp/{dlp_pattern}"},
		"Removes a DLP pattern.",
		"example.org secret", .run = ctl_run_once, .done = "Removed the pattern $2."},
	{0},
};
/* clang-format on */
