/* The conditions on the client and the envelope: addresses, HELO, login, sender and recipients.
 * Most have a function that parses the value and one that tests it, and the table at the end says
 * at which stages each is allowed. */

#include "format/header.h"
#include "mail/store/mailbox.h"
#include "net/networks.h"
#include "mta/rules/rule.h"
#include "mta/rules/settings.h"
#include "mta/transport/names.h"
#include "users/directory/addresses/own_address.h"
#include "users/directory/addresses/leavers.h"
#include "users/directory/operator.h"
#include "users/directory/tenants/tenants.h"

static const char *const listeners[] = {"smtp", "submission", "lmtp", NULL};

static struct error *parse_networks(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	struct buf list = buf_in(&p->op->arena);
	for (size_t i = 0; i < node_count(node); i++) {
		struct slice text;
		TRY(parse_line(p, node_item(p, node, i), &text));
		struct error *err = networks_check(p->op, text);
		if (err)
			return parse_fail(p, node_item(p, node, i), "%s", err->message);
		buf_printf(&list, SLICE_FMT ",", SLICE_ARG(text));
	}
	condition->text = arena_dup(p->arena, buf_as_slice(&list));
	return list.len ? NULL : parse_fail(p, node, "the list is empty");
}

static struct error *test_client(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = networks_contain(
		condition->text, arena_cstr(&run->op->arena, run->facts->client.address));
	return NULL;
}

static struct error *parse_listener(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_choices(p, node, listeners, &condition->number);
}

static struct error *test_listener(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = false;
	for (size_t i = 0; listeners[i]; i++)
		*ret_holds |= condition->number >> i & 1 && slice_equal(run->facts->client.listener,
								    slice_from_cstr(listeners[i]));
	return NULL;
}

static struct error *test_tls(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = run->facts->client.is_tls;
	return NULL;
}

static struct error *test_trusted(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = run->facts->client.is_trusted;
	return NULL;
}

static struct error *test_authenticated(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = run->facts->client.login.len;
	return NULL;
}

/* A login rule also keeps the addresses that it lists, to follow them after a rename. */
static struct error *parse_login(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	struct slice *addresses = NULL;
	size_t count = 0;
	TRY(parse_pattern_condition(p, node, condition));
	if (p->rule->stage != STAGE_LOGIN || node->type == YAML_MAPPING_NODE)
		return NULL;
	for (size_t i = 0; i < node_count(node); i++) {
		struct slice text;
		TRY(parse_line(p, node_item(p, node, i), &text));
		if (slice_find_char(text, '*') == text.len && slice_find_char(text, '@') < text.len)
			*ARENA_PUSH(p->arena, addresses, count) = text;
	}
	condition->data = addresses;
	condition->number = count;
	p->set->waiting_stages |= count ? AT_LOGIN : 0;
	return NULL;
}

static struct error *test_login(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice login = run->facts->client.login;
	*ret_holds = false;
	if (!login.len)
		return NULL;
	TRY(run_match(run, &condition->patterns, login, ret_holds));
	const struct slice *addresses = condition->data;
	for (size_t i = 0; i < condition->number && !*ret_holds; i++) {
		struct slice named = run_address(run, addresses[i]).text;
		if (named.len)
			TRY(address_follow_spelling(
				run->op, run->rules->options.accounts, named, &named));
		*ret_holds = slice_equal(named, login);
	}
	return NULL;
}

static struct error *test_helo(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return run_match(run, &condition->patterns, run->facts->client.helo, ret_holds);
}

/* A valid HELO name is a fully qualified domain name or an address literal (RFC 5321 4.1.1.1). */
static struct error *test_helo_valid(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice helo = run->facts->client.helo, name;
	union smtp_socket_address address;
	*ret_holds = ip_parse_literal(helo, &name) ||
		     (!ip_parse(helo, &address) && name_to_ascii(&run->op->arena, helo, &name) &&
			     slice_find_char(name, '.') < name.len);
	return NULL;
}

/* The normalised address is matched too, so that another spelling cannot evade a rule. */
static struct error *match_address(
	struct rule_run *run, const struct patterns *patterns, struct slice given, bool *ret_holds)
{
	struct slice normal = run_address(run, given).text;
	TRY(run_match(run, patterns, given, ret_holds));
	if (*ret_holds || slice_equal_nocase(normal, given))
		return NULL;
	return run_match(run, patterns, normal, ret_holds);
}

static struct error *test_sender(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice sender = run->facts->sender;
	return match_address(
		run, &condition->patterns, sender.len ? sender : SLICE("<>"), ret_holds);
}

/* A client may write to "postmaster" without a domain (RFC 5321 4.5.1). That mail goes to the
 * operator, so it has the operator's domain. */
static struct error *with_domain(
	struct rule_run *run, struct slice given, struct slice *ret_address)
{
	struct slice operator;
	*ret_address = given;
	if (!slice_equal_nocase(given, SLICE("postmaster")))
		return NULL;
	TRY(operator_resolve(run->op, run->rules->options.accounts,
		&operator, &(struct delivery_target *){NULL}, &(size_t){0}));
	*ret_address = slice_printf(&run->op->arena, "postmaster" SLICE_FMT,
		SLICE_ARG(slice_from(operator, slice_find_char(operator, '@'))));
	return NULL;
}

static struct error *test_recipient(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct rule_recipient *recipient = run->recipient;
	struct slice complete;
	TRY(with_domain(run, recipient->address, &complete));
	TRY(match_address(run, &condition->patterns, recipient->address, ret_holds));
	if (!*ret_holds && complete.len != recipient->address.len)
		TRY(match_address(run, &condition->patterns, complete, ret_holds));
	if (*ret_holds || !recipient->target ||
		slice_equal(recipient->target->address, recipient->address))
		return NULL;
	return match_address(run, &condition->patterns, recipient->target->address, ret_holds);
}

/* Matches the address as it was given, except that its domain is in lower case. */
static struct error *match_spelling(
	struct rule_run *run, const struct patterns *patterns, struct slice given, bool *ret_holds)
{
	char *text = arena_cstr(&run->op->arena, given.len ? given : SLICE("<>"));
	for (char *c = strrchr(text, '@'); c && *c; c++)
		*c = ascii_lower(*c);
	return run_match(run, patterns, slice_from_cstr(text), ret_holds);
}

static struct error *test_given_sender(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return match_spelling(run, &condition->patterns, run->facts->sender, ret_holds);
}

static struct error *test_given_recipient(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return match_spelling(run, &condition->patterns, run->recipient->address, ret_holds);
}

/* The normalised address is matched only for a local recipient, because we do not know which
 * spellings another server treats as equal. */
static struct error *test_addressed_to(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	TRY(test_given_recipient(run, condition, ret_holds));
	if (*ret_holds || run->recipient->is_relayed)
		return NULL;
	return run_match(run, &condition->patterns, run_address(run, run->recipient->address).text,
		ret_holds);
}

static struct error *test_sender_is_own(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct accounts *accounts = run->rules->options.accounts;
	const struct slice sender = run->facts->sender, login = run->facts->client.login;
	struct account_id owner, user;
	struct alias_info alias;
	*ret_holds = login.len && slice_equal_nocase(sender, login);
	if (*ret_holds || !login.len || !sender.len ||
		!slice_equal_nocase(sender, run_address(run, sender).text))
		return NULL;

	TRY(address_find_owner(run->op, accounts, sender, &owner));
	TRY(address_find_owner(run->op, accounts, login, &user));
	if (ID_IS_NIL(owner) || !ID_EQUAL(owner, user))
		return NULL;

	struct error *err = alias_get(run->op, accounts, sender, &alias);
	*ret_holds = err || !alias.is_group;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static struct error *test_final_recipient(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct rule_recipient *recipient = run->recipient;
	return match_spelling(run, &condition->patterns,
		recipient->target ? recipient->target->address : recipient->address, ret_holds);
}

static struct error *test_forwarded(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct delivery_target *target = run->recipient->target;
	/* Mail that an inbound route passes on under the same address is not a forward. */
	*ret_holds = !run->recipient->is_relayed && target && target->kind == TARGET_OUTSIDE &&
		     !slice_equal(target->address, run->recipient->address);
	return NULL;
}

struct error *run_is_local_domain(struct rule_run *run, struct slice domain, bool *ret_is)
{
	struct domain_info info;
	struct error *err =
		domain.len ? domain_get(run->op, run->rules->options.accounts, domain, &info)
			   : NULL;
	*ret_is = domain.len && !err;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static struct error *test_sender_local(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return run_is_local_domain(run, run_address(run, run->facts->sender).domain, ret_holds);
}

static struct error *test_jmap(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = run->facts->client.is_jmap;
	return NULL;
}

static struct error *test_over_quota(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct delivery_target *target = run->recipient->target;
	bool has_room = true;
	if (target && target->kind == TARGET_ACCOUNT && !target->is_away)
		TRY(mailbox_has_room(run->op, run->rules->options.store, target->account,
			run->facts->size + run->facts->received_by_us.len, &has_room));
	*ret_holds = !has_room;
	return NULL;
}

/* For a client that has logged in or is trusted, a recipient in another tenant is not local. */
static struct error *test_recipient_local(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct delivery_target *target = run->recipient->target;
	*ret_holds = !run->recipient->is_relayed && (!target || target->kind != TARGET_OUTSIDE);
	const struct rule_client *client = &run->facts->client;
	if (!*ret_holds || (!client->login.len && !client->is_trusted))
		return NULL;

	bool leaves;
	TRY(tenants_differ(run->op, run->rules->options.accounts, client->login,
		run->recipient->address, &leaves));
	*ret_holds = !leaves && !(target && target->exit.len);
	return NULL;
}

static struct error *parse_count(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_number(p, node, &condition->number);
}

static struct error *test_recipients_over(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = run->facts->recipient_count > condition->number;
	return NULL;
}

static struct error *parse_bytes(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_size(p, node, &condition->number);
}

static struct error *test_size_over(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = run->facts->size > condition->number;
	return NULL;
}

/* The words of NOTIFY (RFC 3461 4.1), and one for its absence. */
static const char *const dsn_requests[] = {"success", "failure", "delay", "never", "default", NULL};

static struct error *parse_dsn(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_choices(p, node, dsn_requests, &condition->number);
}

static struct error *test_dsn(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice rest = run->recipient->notify.len ? run->recipient->notify : SLICE("default");
	*ret_holds = false;
	for (struct slice word; slice_split(&rest, ',', &word);)
		for (size_t i = 0; dsn_requests[i]; i++)
			*ret_holds |= (condition->number >> i & 1) &&
				      slice_equal_nocase(word, slice_from_cstr(dsn_requests[i]));
	return NULL;
}

static struct error *test_lines_over(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice body = slice_from(run->facts->content, header_length(run->facts->content));
	for (uint64_t lines = 0; body.len && lines < condition->number; lines++)
		body = slice_from(body, slice_find_char(body, '\n') + 1);
	*ret_holds = body.len != 0;
	return NULL;
}

/* clang-format off */
const struct condition_kind envelope_conditions[] = {
	{"client", AT_LOGIN | AT_SESSION, 0, parse_networks, test_client},
	{"listener", AT_SESSION, 0, parse_listener, test_listener},
	{"tls", AT_LOGIN | AT_SESSION, 0, parse_flag_condition, test_tls},
	{"trusted", AT_FROM(STAGE_CONNECT), 0, parse_flag_condition, test_trusted},
	{"helo", AT_SESSION_FROM(STAGE_HELO), 0, parse_pattern_condition, test_helo},
	{"helo_valid", AT_SESSION_FROM(STAGE_HELO), 0, parse_flag_condition, test_helo_valid},
	{"login", AT_LOGIN | AT_FROM(STAGE_AUTH), 0, parse_login, test_login},
	{"authenticated", AT_FROM(STAGE_MAIL), 0, parse_flag_condition, test_authenticated},
	{"sender", AT_FROM(STAGE_MAIL), 0, parse_pattern_condition, test_sender},
	{"sender_local", AT_FROM(STAGE_MAIL), CONDITION_WAITS, parse_flag_condition, test_sender_local},
	{"size_over", AT_FROM(STAGE_MAIL), 0, parse_bytes, test_size_over},
	{"lines_over", AT_CONTENT, 0, parse_count, test_lines_over},
	{"dsn_requested", AT_SESSION_FROM(STAGE_RCPT), CONDITION_RECIPIENT, parse_dsn, test_dsn},
	{"recipient", AT_FROM(STAGE_RCPT), CONDITION_RECIPIENT, parse_pattern_condition, test_recipient},
	{"recipient_local", AT_SESSION_FROM(STAGE_RCPT), CONDITION_WAITS | CONDITION_RECIPIENT, parse_flag_condition, test_recipient_local},
	{"given_sender", AT_FROM(STAGE_MAIL), 0, parse_pattern_condition, test_given_sender},
	{"given_recipient", AT_SESSION_FROM(STAGE_RCPT), CONDITION_RECIPIENT, parse_pattern_condition, test_given_recipient},
	{"addressed_to", AT_SESSION_FROM(STAGE_RCPT), CONDITION_RECIPIENT, parse_pattern_condition, test_addressed_to},
	{"sender_is_own", AT_FROM(STAGE_MAIL), CONDITION_WAITS, parse_flag_condition, test_sender_is_own},
	{"final_recipient", AT_STAGE(STAGE_DATA), CONDITION_RECIPIENT, parse_pattern_condition, test_final_recipient},
	{"forwarded", AT_STAGE(STAGE_DATA), CONDITION_RECIPIENT, parse_flag_condition, test_forwarded},
	{"recipients_over", AT_SESSION_FROM(STAGE_RCPT), 0, parse_count, test_recipients_over},
	{"jmap", AT_SESSION, 0, parse_flag_condition, test_jmap},
	{"over_quota", AT_SESSION_FROM(STAGE_RCPT), CONDITION_WAITS | CONDITION_RECIPIENT, parse_flag_condition, test_over_quota},
	{0},
};
/* clang-format on */
