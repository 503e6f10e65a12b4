/* The action notify. It only records the notice; mta/intake/own_mail.c sends it. */

#include "mta/rules/rule.h"

#define ADDRESSEES_MAX 20
#define TEXT_MAX KIB(16)

struct notification {
	struct rule_notice model; /* its texts are unexpanded templates */
	struct slice to[ADDRESSEES_MAX];
};

static struct error *parse_addressees(
	struct rule_parser *p, const yaml_node_t *node, struct slice *to, size_t *ret_count)
{
	*ret_count = node_count(node);
	if (!*ret_count || *ret_count > ADDRESSEES_MAX)
		return parse_fail(p, node, "expected 1 to %d addresses", ADDRESSEES_MAX);
	for (size_t i = 0; i < *ret_count; i++) {
		const yaml_node_t *item = node_item(p, node, i);
		TRY(parse_line(p, item, &to[i]));
		if (slice_find_char(to[i], '@') < to[i].len)
			TRY(parse_address(p, item, &to[i]));
		else if (!slice_equal(to[i], SLICE("sender")) &&
			 !slice_equal(to[i], SLICE("recipient")) &&
			 !slice_equal(to[i], SLICE("postmaster")))
			return parse_fail(
				p, item, "expected sender, recipient, postmaster or an address");
	}
	return NULL;
}

static struct error *parse_notify(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	enum { TO, SUBJECT, TEXT, FROM, ATTACH };
	static const char *const keys[] = {"to", "subject", "text", "from", "attach", NULL};
	/* The names are in the order of enum notice_attachment. */
	static const char *const attachments[] = {"nothing", "header", "message", NULL};
	const yaml_node_t *values[ARRAY_SIZE(keys)];
	struct notification *notification = ARENA_NEW(p->arena, struct notification);
	struct rule_notice *model = &notification->model;
	size_t attachment = ATTACH_NOTHING;
	TRY(parse_keys(p, node, keys, values));
	if (!values[TO] || !values[SUBJECT] || !values[TEXT])
		return parse_fail(p, node, "requires to, subject and text");
	TRY(parse_addressees(p, values[TO], notification->to, &action->count));
	TRY(parse_template(p, values[SUBJECT], &model->subject));
	TRY(parse_lines(p, values[TEXT], &model->text));
	if (model->text.len > TEXT_MAX)
		return parse_fail(p, values[TEXT], "the text can have at most 16 KiB");
	TRY(parse_variables(p, values[TEXT], model->text));
	if (values[FROM])
		TRY(parse_address(p, values[FROM], &model->from));
	if (values[ATTACH])
		TRY(parse_choice(p, values[ATTACH], attachments, &attachment));
	model->attachment = (enum notice_attachment)attachment;
	action->data = notification;
	return NULL;
}

static struct error *apply_notify(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	const struct notification *notification = action->data;
	const struct rule_recipient *recipient = run->recipient;
	struct rule_notice model = notification->model;
	model.rule = run->rule->name;
	model.about = recipient->address;
	model.subject = template_expand(run, model.subject);
	model.text = template_expand(run, model.text);
	for (size_t i = 0; i < action->count; i++) {
		struct rule_notice *notice = ARENA_NEW(&run->op->arena, struct rule_notice);
		*notice = model;
		notice->to = notification->to[i];
		notice->is_for_sender = slice_equal(notice->to, SLICE("sender"));
		notice->is_for_recipient = slice_equal(notice->to, SLICE("recipient"));
		if (notice->is_for_sender)
			notice->to = run->facts->sender;
		else if (notice->is_for_recipient)
			notice->to = recipient->target->address;
		notice->leaves =
			notice->is_for_recipient && recipient->target->kind == TARGET_OUTSIDE;
		notice->next = decision->notices;
		decision->notices = notice;
	}
	return NULL;
}

const struct action_kind notify_actions[] = {
	{"notify", AT_STAGE(STAGE_DATA) | AT_RESULT, ACTION_SENDS, parse_notify, apply_notify},
	{0},
};
