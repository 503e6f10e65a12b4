/* The actions that decide whether and where a mail is delivered. */

#include "format/template.h"
#include "mta/repository/repository.h"
#include "mta/rules/rule.h"

#define REPLY_MAX 400
#define ADDRESSES_MAX 20
#define FOLDER_MAX 255

/* ---- Replies ---- */

/* The length of "5.7.1 " at the start of the text, or 0. */
static size_t status_length(struct slice text)
{
	struct slice rest = text, status, part;
	size_t parts = 0;
	uint32_t number;
	slice_split(&rest, ' ', &status);
	for (struct slice dotted = status; slice_split(&dotted, '.', &part); parts++)
		if (part.len > (parts ? 3 : 1) || !slice_parse_u32(part, &number))
			return 0;
	return parts == 3 ? status.len + 1 : 0;
}

/* The value is "[CODE [STATUS]] TEXT". */
static struct error *parse_reply(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	enum rule_stage stage = p->rule->stage;
	bool defers = action->kind->variant == VERDICT_DEFER;
	struct slice code = defers ? SLICE("451") : SLICE("550");
	struct slice status = defers ? SLICE("4.7.1") : SLICE("5.7.1");
	struct slice text =
		defers ? SLICE("Deferred by policy, try again later") : SLICE("Rejected by policy");
	uint32_t number;
	if (stage == STAGE_LOGIN && node)
		return parse_fail(p, node,
			"takes no reply at the login stage, where a refusal looks like a wrong "
			"password");
	if (stage == STAGE_CONNECT)
		code = defers ? SLICE("421") : SLICE("554");
	if (stage == STAGE_AUTH) {
		/* By default, the reply does not reveal that the password was right. */
		code = defers ? SLICE("454") : SLICE("535");
		status = defers ? SLICE("4.7.0") : SLICE("5.7.8");
		text = defers ? text : SLICE("Authentication failed");
	}
	if (node)
		TRY(parse_template(p, node, &text));
	if (!slice_equal(text, printable_text(&p->op->arena, text, text.len)))
		return parse_fail(p, node, "an SMTP reply must be ASCII");
	if (slice_find_char(text, ' ') == 3 && slice_parse_u32(slice_range(text, 0, 3), &number)) {
		if (AT(text, 0) != AT(code, 0) || AT(text, 1) > '5')
			return parse_fail(p, node, "the reply code must be between %c00 and %c59",
				AT(code, 0), AT(code, 0));
		if (number == 421 && stage != STAGE_CONNECT)
			return parse_fail(
				p, node, "the reply code 421 is only for the connect stage");
		code = slice_range(text, 0, 3);
		text = slice_from(text, 4);
	}
	size_t length = status_length(text);
	if (length) {
		if (AT(text, 0) != AT(code, 0))
			return parse_fail(
				p, node, "the status code must start with %c", AT(code, 0));
		status = slice_range(text, 0, length - 1);
		text = slice_from(text, length);
	}
	if (!slice_trim(text).len || (text.len == 3 && slice_parse_u32(text, &number)))
		return parse_fail(p, node, "the reply needs a text after its codes");
	action->text = slice_printf(p->arena, SLICE_FMT " " SLICE_FMT " " SLICE_FMT,
		SLICE_ARG(code), SLICE_ARG(status), SLICE_ARG(text));
	return NULL;
}

static struct error *apply_verdict(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	decision->verdict = (enum rule_verdict)action->kind->variant;
	if (action->text.len)
		decision->reply = printable_text(
			&run->op->arena, template_expand(run, action->text), REPLY_MAX);
	return NULL;
}

/* ---- Other recipients ---- */

/* The value is the addresses, or a mapping that also has the envelope sender. */
static struct error *parse_addresses(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	enum { TO, SENDER };
	static const char *const keys[] = {"to", "sender", NULL};
	const yaml_node_t *values[ARRAY_SIZE(keys)] = {node};
	if (node->type == YAML_MAPPING_NODE)
		TRY(parse_keys(p, node, keys, values));
	if (!values[TO])
		return parse_fail(p, node, "expected the key \"to\"");
	if (values[SENDER] && slice_equal(node_text(values[SENDER]), SLICE("<>")))
		action->text = SLICE("");
	else if (values[SENDER])
		TRY(parse_address(p, values[SENDER], &action->text));

	node = values[TO];
	action->count = node_count(node);
	if (!action->count || action->count > ADDRESSES_MAX)
		return parse_fail(p, node, "expected 1 to %d addresses", ADDRESSES_MAX);
	struct slice *addresses = ARENA_ARRAY(p->arena, struct slice, action->count);
	for (size_t i = 0; i < action->count; i++)
		TRY(parse_address(p, node_item(p, node, i), &addresses[i]));
	action->data = addresses;
	return NULL;
}

static struct error *apply_addresses(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	const struct slice *addresses = action->data;
	decision->verdict = (enum rule_verdict)action->kind->variant;
	struct rule_addresses **last =
		decision->verdict == VERDICT_REDIRECT ? &decision->redirects : &decision->copies;
	for (size_t i = 0; i < action->count; i++) {
		while (*last)
			last = &(*last)->next;
		*last = ARENA_NEW(&run->op->arena, struct rule_addresses);
		(*last)->address = addresses[i];
		(*last)->sender = action->text;
	}
	return NULL;
}

/* ---- Folders, routes and repositories ---- */

static struct error *apply_junk(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	decision->is_junk = true;
	decision->folder = SLICE_NONE;
	return NULL;
}

static struct error *parse_folder(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	TRY(parse_line(p, node, &action->text));
	struct slice rest = action->text, level;
	bool is_valid = rest.len <= FOLDER_MAX && !strpbrk(arena_cstr(&p->op->arena, rest), "*%");
	while (slice_split(&rest, '/', &level))
		is_valid &= level.len != 0;
	if (!is_valid)
		return parse_fail(p, node,
			"expected a folder such as Lists/News, of at most %d bytes and without * "
			"or %%",
			FOLDER_MAX);
	return NULL;
}

static struct error *apply_folder(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	decision->folder = action->text;
	return NULL;
}

static struct error *parse_sender_folder(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	return node ? parse_folder(p, node, action) : NULL;
}

static struct error *apply_sender_folder(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	decision->files_for_sender = true;
	decision->sender_folder = action->text;
	return NULL;
}

static struct error *parse_route(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	TRY(parse_line(p, node, &action->text));
	for (size_t i = 0; i < p->environment->route_count; i++)
		if (slice_equal(action->text, slice_from_cstr(p->environment->routes[i])))
			return NULL;
	return parse_fail(p, node,
		"outbound.routes_file has no route \"" SLICE_FMT "\"; a new route needs a restart",
		SLICE_ARG(action->text));
}

static struct error *apply_route(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	decision->route = action->text;
	return NULL;
}

/* These variables have few possible values, so strangers cannot create repositories at will. */
static const char *const repository_variables[] = {
	"sender_domain", "recipient_domain", "rule", NULL};

static struct error *parse_repository(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	action->text = SLICE(REPOSITORY_QUARANTINE);
	if (node)
		TRY(parse_line(p, node, &action->text));
	const struct template_value samples[] = {{SLICE("a")}, {SLICE("a")}, {SLICE("a")}};
	const char *problem = template_check(&p->op->arena, action->text, repository_variables);
	if (problem)
		return parse_fail(p, node, "%s", problem);
	if (!repository_name_is_valid(
		    template_fill(&p->op->arena, action->text, repository_variables, samples)))
		return parse_fail(p, node,
			"a repository's name has 1 to %d lower-case letters, digits, '-' or '_'",
			REPOSITORY_NAME_MAX);
	return NULL;
}

static struct error *name_domain(struct rule_run *run, struct slice address, struct slice *ret_name)
{
	struct slice domain = run_address(run, address).domain;
	bool is_local;
	TRY(run_is_local_domain(run, domain, &is_local));
	*ret_name = is_local ? domain : SLICE("other");
	return NULL;
}

static struct error *name_repository(
	struct rule_run *run, struct slice text, struct slice *ret_name)
{
	struct arena *arena = &run->op->arena;
	struct template_value values[] = {[2] = {slice_from_cstr(run->rule->name)}};
	if (template_mentions(text, "${sender_domain}"))
		TRY(name_domain(run, run->facts->sender, &values[0].text));
	if (template_mentions(text, "${recipient_domain}"))
		TRY(name_domain(run, run->recipient->address, &values[1].text));
	char *name = arena_cstr(
		arena, slice_range(template_fill(arena, text, repository_variables, values), 0,
			       REPOSITORY_NAME_MAX));
	for (char *at = name; *at; at++) {
		*at = ascii_lower(*at);
		if (!repository_name_is_valid(slice_of(at, 1)))
			*at = '_';
	}
	*ret_name = slice_from_cstr(name);
	return NULL;
}

static struct error *apply_store(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	decision->verdict = (enum rule_verdict)action->kind->variant;
	struct rule_storing *storing =
		decision->verdict == VERDICT_STORE ? &decision->stored : &decision->stored_copy;
	TRY(name_repository(run, action->text, &storing->repository));
	const struct rule_result *result = run->recipient->result;
	struct slice cause =
		result ? printable_text(&run->op->arena, result->reply, REPLY_MAX) : run->match;
	storing->reason = slice_printf(&run->op->arena, "rule %s%s" SLICE_FMT, run->rule->name,
		cause.len ? ": " : "", SLICE_ARG(cause));
	return NULL;
}

#define BARE_AND_FINAL (ACTION_IS_BARE | ACTION_IS_FINAL)

/* clang-format off */
const struct action_kind verdict_actions[] = {
	{"log", AT_ALL | AT_RESULT, ACTION_IS_BARE, NULL, apply_verdict, VERDICT_ACCEPT},
	{"accept", AT_ALL | AT_RESULT, BARE_AND_FINAL, NULL, apply_verdict, VERDICT_ACCEPT},
	{"reject", AT_ALL, BARE_AND_FINAL, parse_reply, apply_verdict, VERDICT_REJECT},
	{"defer", AT_ALL, BARE_AND_FINAL, parse_reply, apply_verdict, VERDICT_DEFER},
	{"bounce", AT_CONTENT, BARE_AND_FINAL | ACTION_SENDS, parse_reply, apply_verdict, VERDICT_BOUNCE},
	{"discard", AT_CONTENT | AT_RESULT, BARE_AND_FINAL, NULL, apply_verdict, VERDICT_DISCARD},
	{"redirect", AT_STAGE(STAGE_DATA), ACTION_IS_FINAL, parse_addresses, apply_addresses, VERDICT_REDIRECT},
	{"copy", AT_STAGE(STAGE_DATA), 0, parse_addresses, apply_addresses, VERDICT_ACCEPT},
	{"junk", AT_STAGE(STAGE_DATA), ACTION_IS_BARE, NULL, apply_junk},
	{"folder", AT_STAGE(STAGE_DATA), 0, parse_folder, apply_folder},
	{"route", AT_CONTENT, ACTION_SENDS, parse_route, apply_route},
	{"store", AT_CONTENT | AT_RESULT, BARE_AND_FINAL | ACTION_STORES, parse_repository, apply_store, VERDICT_STORE},
	{"store_copy", AT_STAGE(STAGE_DATA) | AT_RESULT, ACTION_IS_BARE, parse_repository, apply_store, VERDICT_ACCEPT},
	{"file_for_sender", AT_STAGE(STAGE_DATA), ACTION_IS_BARE, parse_sender_folder, apply_sender_folder},
	{0},
};
/* clang-format on */
