/* The ${variables} in replies, header values and notices. */

#include "format/template.h"
#include "base/writer.h"
#include "mta/rules/rule.h"

#define TEMPLATE_MAX 300

enum variable {
	CLIENT,
	HELO,
	LOGIN,
	SENDER,
	SENDER_DOMAIN,
	RECIPIENT,
	RECIPIENT_DOMAIN,
	SUBJECT,
	MATCH,
	RULE,
	ID,
	STATUS,
	REPLY,
	PEER,
	VARIABLE_COUNT,
};

static const char *const names[VARIABLE_COUNT + 1] = {"client", "helo", "login", "sender",
	"sender_domain", "recipient", "recipient_domain", "subject", "match", "rule", "id",
	"status", "reply", "peer"};

struct error *parse_variables(struct rule_parser *p, const yaml_node_t *node, struct slice text)
{
	const char *problem = template_check(&p->op->arena, text, names);
	return problem ? parse_fail(p, node, "%s", problem) : NULL;
}

struct error *parse_template(struct rule_parser *p, const yaml_node_t *node, struct slice *ret_text)
{
	TRY(parse_line(p, node, ret_text));
	if (ret_text->len > TEMPLATE_MAX)
		return parse_fail(p, node, "the text is longer than %d bytes", TEMPLATE_MAX);
	return parse_variables(p, node, *ret_text);
}

bool template_mentions(struct slice text, const char *variable)
{
	return slice_find(text, slice_from_cstr(variable)) < text.len;
}

static struct slice subject_of(struct rule_run *run)
{
	struct view_field *field = view_find(view_header(&run->view), SLICE("Subject"), NULL);
	return field ? view_text(&run->view, field) : SLICE_NONE;
}

struct slice template_expand(struct rule_run *run, struct slice text)
{
	const struct rule_client *client = &run->facts->client;
	struct template_value values[VARIABLE_COUNT] = {[CLIENT] = {client->address},
		[HELO] = {client->helo},
		[LOGIN] = {client->login},
		[SENDER] = {run->facts->sender},
		[RECIPIENT] = {run->recipient ? run->recipient->address : SLICE_NONE},
		[MATCH] = {run->match},
		[RULE] = {slice_from_cstr(run->rule->name)}};
	const struct rule_result *result = run->recipient ? run->recipient->result : NULL;
	if (result) {
		values[STATUS].text = result->status;
		values[REPLY].text = result->reply;
		values[PEER].text = result->peer;
	}
	if (template_mentions(text, "${id}"))
		values[ID].text = slice_from_cstr(uuid_text(&run->op->arena, run->facts->id));
	if (template_mentions(text, "${sender_domain}"))
		values[SENDER_DOMAIN].text = run_address(run, run->facts->sender).domain;
	if (run->recipient && template_mentions(text, "${recipient_domain}"))
		values[RECIPIENT_DOMAIN].text = run_address(run, run->recipient->address).domain;
	if (run->stage >= STAGE_DATA && template_mentions(text, "${subject}"))
		values[SUBJECT].text = subject_of(run);
	return template_fill(&run->op->arena, text, names, values);
}

struct slice printable_text(struct arena *arena, struct slice text, size_t max)
{
	size_t len = MIN_OF(text.len, max);
	struct byte_writer copy = writer_in(arena, len + 1);
	for (size_t i = 0; i < len; i++) {
		unsigned char c = (unsigned char)AT(text, i);
		PUT(&copy, c >= ' ' && c < 0x7f ? (char)c : '?');
	}
	return written_with_nul(&copy);
}
