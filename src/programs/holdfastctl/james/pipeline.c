/* Flattens James's processors into the rules of the stage `data`. It walks the mailets from the
 * processor "root", and tracks which cases of mail can still reach each mailet. A jump writes the
 * target processor's rules in place, guarded by the jump's condition. Mail that may reach an
 * untranslated mailet which could stop or reroute it is deferred, so that it is neither delivered
 * nor dropped. README.md has the method. */

#include "programs/holdfastctl/james/pipeline.h"

#include "mta/rules/rule.h"

#define RULES_MAX 990
#define STEPS_MAX 50000
#define JUMPS_MAX 32
#define DEFER "{defer: \"451 4.3.5 The mail server is being configured\"}"
/* These mailets are not reported if no accepted mail reaches them. They then handle only errors and
 * unknown addresses, which Holdfast does by itself. */
#define ERROR_HANDLERS "ToProcessor Null Bounce DSNBounce ToRepository MetricsMailet"

struct step {
	struct element *processor, *mailet;
	const char *class;
	struct predicate condition;
	struct effect effect;
};

static void walk(struct pipeline *p, struct element *processor, struct path path);

static bool is_exhausted(const struct pipeline *p)
{
	return p->steps > STEPS_MAX || p->rule_count > RULES_MAX || p->d->spent > DRAFT_TEXT_MAX ||
	       p->rules.len > KIB(1000);
}

static struct element *find_processor(struct pipeline *p, const char *name)
{
	EACH_CHILD(processor, p->processors, "processor")
	{
		if (strcmp(take(p->d, processor, "@state", ""), name) == 0)
			return processor;
	}
	return NULL;
}

static const char *both(struct pipeline *p, const char *a, const char *b)
{
	return a && b ? draft_text(p->d, "%s, %s", a, b) : a ? a : b;
}

/* ---- Writing rules ---- */

/* Returns why the parser of the rules refuses this condition or these actions, or NULL. Only that
 * parser knows all limits, such as the length of a header value. */
static const char *refusal(struct pipeline *p, const char *condition, const char *actions)
{
	AUTO_OP(op, "check a rule");
	const struct rule_environment environment = {true};
	struct rule_set *set = NULL;
	/* The condition is nested two levels deep, as it will be in a rule with guards. */
	const char *text = arena_printf(&op.arena,
		"- {name: n, stage: data, if: {all: [{all: [%s]}]}, then: [%s]}",
		condition ? condition : "{tls: yes}", actions ? actions : "log");
	const struct error *err = rule_set_parse(&op, slice_from_cstr(text), &environment, &set);
	rule_set_release(set);
	if (!err)
		return NULL;
	const char *colon = strstr(err->message, ": ");
	return draft_text(p->d, "the rules refuse it (%s)", colon ? colon + 2 : err->message);
}

/* Writes one rule. With `is_lacking`, its matcher is not translated, so the rule is written as a
 * comment for the operator to complete. */
static void write_rule(struct pipeline *p, const struct step *s, const struct path *path,
	const char *condition, const char *actions, bool is_lacking)
{
	if (path->trial)
		return;
	const char *mark = is_lacking ? "# " : "";
	const char *all = both(p, both(p, path->guard, condition), is_lacking ? "MATCHER" : NULL);
	const struct element *at = s->mailet ? s->mailet : s->processor;
	buf_printf(&p->rules, "\n# %s:%lu: %s\n%s- name: %s-%zu\n%s  stage: data\n", at->file,
		at->line, draft_quote(p->d, s->class), mark,
		draft_name(p->d, take(p->d, s->processor, "@state", ""), 30), ++p->rule_count,
		mark);
	if (all)
		buf_printf(&p->rules, strstr(all, "}, ") ? "%s  if: {all: [%s]}\n" : "%s  if: %s\n",
			mark, all);
	buf_printf(&p->rules, "%s  then: [%s]\n", mark, actions);
	if (is_lacking || strcmp(actions, "accept") != 0)
		p->needed = p->rules.len;
}

/* Writes a rule that defers the mail, and reports the problem. Mail that may reach something
 * untranslated must be neither delivered nor dropped. */
static void defer(struct pipeline *p, const struct step *s, const struct path *path,
	const char *condition, const char *problem)
{
	if (path->trial)
		path->trial->may_stop = true;
	draft_note(
		p->d, FINDING_UNTRANSLATED, s->mailet, "%s defers its mail: %s", s->class, problem);
	write_rule(p, s, path, condition, DEFER, false);
}

/* ---- Mail that James makes ---- */

static struct trial trial_walk(struct pipeline *p, unsigned cases, const char *address)
{
	struct trial trial = {address};
	p->d->is_trial = true;
	walk(p, find_processor(p, "root"),
		(struct path){cases & BY_NETWORK, .is_own = true, .trial = &trial});
	p->d->is_trial = false;
	return trial;
}

/* Returns true if James would deliver a forwarded copy to each of the addresses. James runs such a
 * copy through the pipeline again, where it may be dropped, but Holdfast applies no further rule to
 * it. */
static bool copies_arrive(struct pipeline *p, const char *addresses)
{
	for (const char *address; (address = next_word(p->d, &addresses, ","));)
		if (trial_walk(p, TO_LOCAL | TO_OUTSIDE, address).may_stop)
			return false;
	return true;
}

/* ---- Steps ---- */

static const char *route_action(struct pipeline *p, const char *route)
{
	size_t i = 0;
	while (i < p->route_count && strcmp(p->routes[i], route) != 0)
		i++;
	if (i == p->route_count)
		*ARENA_PUSH(&p->d->op->arena, p->routes, p->route_count) = route;
	return i ? draft_text(p->d, "{route: james-%zu}, accept", i + 1) : "accept";
}

static void deliver(struct pipeline *p, struct step *s, const struct path *path)
{
	const bool is_relay = s->effect.kind == EFFECT_RELAY;
	const unsigned cases = path->cases & s->condition.may;
	const unsigned fitting = is_relay ? ALL_CASES & ~TO_LOCAL : TO_LOCAL;
	const char *text = s->condition.text;
	if (cases & ~fitting)
		defer(p, s, path,
			both(p, text,
				is_relay ? "{recipient_local: yes}" : "{recipient_local: no}"),
			is_relay ? "no route takes a local recipient, if one matches"
				 : "an outside recipient has no mailbox, if one matches");
	if (!(cases & fitting))
		return;
	if (is_relay && path->trial) {
		if (!path->guard && !text)
			path->trial->route = s->effect.target;
		path->trial->may_stop |=
			!p->route_count || strcmp(p->routes[0], s->effect.target) != 0;
	} else if (is_relay) {
		s->effect.actions = route_action(p, s->effect.target);
	}
	write_rule(p, s, path, text, s->effect.actions, s->condition.problem);
}

/* Writes the target processor's rules in place, under the jump's condition. That is equivalent to
 * the jump, because no mail returns from a processor. */
static void jump(struct pipeline *p, const struct step *s, struct path path)
{
	struct element *target = find_processor(p, s->effect.target);
	const char *text = s->condition.text;
	size_t depth = 0;
	for (const struct name_list *in = path.processors; in; in = in->next)
		depth += strcmp(in->name, s->effect.target) == 0 ? JUMPS_MAX : 1;
	if (!target || depth >= JUMPS_MAX) {
		defer(p, s, &path, text,
			target ? "it makes a loop, or more than 32 jumps"
			       : "the processor is missing");
		return;
	}
	/* The condition is evaluated once and kept in a tag, because the target may change the tags
	 * that it reads, and a counter must count only once. */
	if (s->condition.reads_tags || s->effect.counter || s->condition.problem) {
		const char *tag = draft_text(p->d, "jump-%zu", p->rule_count + 1);
		write_rule(p, s, &path, text, draft_text(p->d, "{tag: %s}", tag),
			s->condition.problem);
		text = draft_text(p->d, "{tagged: %s}", tag);
	}
	path.guard = both(p, path.guard, text);
	path.cases &= s->condition.may;
	walk(p, target, path);
}

/* Translates RecipientRewriteTable. If a mapping leads to an outside address, James runs the mail
 * from "root" again, with its client and attributes, so the walk is repeated for that case. */
static void rewrite(struct pipeline *p, const struct step *s, struct path *path)
{
	if (path->is_rewritten)
		return;
	if (path->cases & (TO_LOCAL | TO_FORWARD) & ~s->condition.must) {
		defer(p, s, path, NULL, "mappings apply to all local addresses here");
	} else if (path->cases & TO_FORWARD && !path->is_own) {
		walk(p, find_processor(p, "root"),
			(struct path){path->cases & TO_FORWARD,
				both(p, path->guard, "{forwarded: yes}"), .is_own = true,
				.is_split = true, .fields = path->fields,
				.attributes = path->attributes, .changes = path->changes});
		path->cases &= ~TO_FORWARD;
	}
	p->has_mappings = path->is_rewritten = path->is_split = true;
}

static bool ends_mail(struct pipeline *p, const struct step *s, const char *match)
{
	if (strcmp(s->class, "ToRepository") != 0 || strncmp(match, "RelayLimit=", 11) != 0)
		return strcmp(s->class, "Null") == 0;
	return *take(p->d, s->mailet, "repositoryPath", "") &&
	       strcmp(take(p->d, s->mailet, "passThrough", "false"), "false") == 0;
}

/* Translates "RelayLimit=N" into smtp.max_hops, if it applies Null or ToRepository to all mail.
 * Returns false for any other step. */
static bool is_hop_limit(struct pipeline *p, const struct step *s, const struct path *path)
{
	const char *match = james_class(take(p->d, s->mailet, "@match", ""));
	uint32_t limit;
	if (!ends_mail(p, s, match) || strncmp(match, "RelayLimit=", 11) != 0 ||
		!slice_parse_u32(slice_from_cstr(match + 11), &limit) || limit < 6 ||
		limit > 10000 || (!path->is_own && (path->guard || path->cases != ALL_CASES)))
		return false;
	if (path->is_own)
		return path->trial || draft_get(p->d, "smtp.max_hops");
	s->mailet->is_reached = true;
	draft_set(p->d, s->mailet, "smtp.max_hops", draft_text(p->d, "%u", limit - 1));
	draft_note(p->d, FINDING_DIFFERS, s->mailet,
		"a mail in a loop is refused, not dropped or stored");
	return true;
}

/* Marks the step's condition or effect as a problem if its translation would not behave as in
 * James. */
static void review(struct pipeline *p, struct step *s, const struct path *path)
{
	struct predicate *condition = &s->condition;
	struct effect *effect = &s->effect;
	const char *problem = refusal(p, condition->text, NULL);
	if (problem)
		*condition = (struct predicate){.may = condition->may, .problem = problem};
	if (condition->caveat && !condition->problem && effect->kind > EFFECT_EDIT)
		*condition =
			(struct predicate){.may = condition->may, .problem = condition->caveat};
	if (condition->caveat && effect->kind == EFFECT_UNKNOWN)
		*condition = (struct predicate){.may = condition->may};
	problem = effect->actions ? refusal(p, NULL, effect->actions) : NULL;
	if (!problem && effect->target &&
		(effect->kind == EFFECT_COPY || effect->kind == EFFECT_FINAL) &&
		(path->trial || !copies_arrive(p, effect->target)))
		problem = "James runs the copy through the pipeline again, where it may be stopped";
	if (problem)
		*effect = (struct effect){
			effect->kind == EFFECT_EDIT ? EFFECT_UNTRANSLATED : EFFECT_UNKNOWN,
			.problem = problem};
}

static void note_step(struct pipeline *p, const struct step *s, const struct path *path)
{
	const struct effect *effect = &s->effect;
	const char *problem = effect->problem ? effect->problem : s->condition.problem;
	if (effect->kind == EFFECT_UNKNOWN || (problem && effect->kind > EFFECT_EDIT))
		defer(p, s, path, s->condition.text, problem);
	else if (problem && effect->kind != EFFECT_BUILT_IN)
		draft_note(p->d, FINDING_UNTRANSLATED, s->mailet, "%s is left out: %s", s->class,
			problem);
	if (effect->problem && s->condition.problem)
		draft_note(p->d, FINDING_UNTRANSLATED, s->mailet, "%s", s->condition.problem);
	if (effect->difference)
		draft_note(
			p->d, FINDING_DIFFERS, s->mailet, "%s: %s", s->class, effect->difference);
	if (s->condition.caveat && effect->kind == EFFECT_EDIT)
		draft_note(p->d, FINDING_DIFFERS, s->mailet, "%s", s->condition.caveat);
	if (effect->kind == EFFECT_BUILT_IN && !effect->difference &&
		is_one_of(s->class, "Sieve VacationMailet") &&
		path->cases & TO_LOCAL & ~s->condition.must)
		draft_note(p->d, FINDING_UNTRANSLATED, s->mailet,
			"%s runs for all local mail here, whatever the matcher", s->class);
}

/* Returns true if a forwarded mail has already had this change in its first pass through the
 * pipeline, so that the rule must not be written again. */
static bool is_repeated(struct pipeline *p, const struct step *s, struct path *path)
{
	const char *change = draft_text(p->d, "%lu %s %s", s->mailet->line,
		s->condition.text ? s->condition.text : "", s->effect.actions);
	if (!path->is_own) {
		name_list_add(p->d, &path->changes, change);
		return false;
	}
	const struct name_list *made = path->changes;
	while (made && strcmp(made->name, change) != 0)
		made = made->next;
	return made;
}

static void take_step(struct pipeline *p, struct step *s, struct path *path)
{
	if (is_hop_limit(p, s, path))
		return;
	s->condition = translate_matcher(p, s->processor, s->mailet, path);
	if (!(path->cases & s->condition.may))
		return;
	s->mailet->is_reached |= !path->trial;
	path->is_split |= s->condition.splits;
	s->effect = translate_mailet(p, s->mailet, path);
	if (s->effect.kind == EFFECT_EDIT && is_repeated(p, s, path))
		return;
	if (s->effect.counter) {
		s->condition.text = both(p, s->condition.text, s->effect.counter);
		s->condition.must = 0;
	}
	review(p, s, path);
	note_step(p, s, path);
	switch (s->effect.kind) {
	case EFFECT_UNKNOWN:
	case EFFECT_UNTRANSLATED:
	case EFFECT_BUILT_IN:
		return;
	case EFFECT_REWRITE:
		rewrite(p, s, path);
		return;
	case EFFECT_EDIT:
	case EFFECT_MARK:
	case EFFECT_COPY:
		write_rule(p, s, path, s->condition.text, s->effect.actions, s->condition.problem);
		return;
	case EFFECT_FINAL:
		if (path->trial)
			path->trial->may_stop = true;
		write_rule(p, s, path, s->condition.text, s->effect.actions, s->condition.problem);
		break;
	case EFFECT_DELIVER:
	case EFFECT_RELAY:
		deliver(p, s, path);
		break;
	case EFFECT_JUMP:
		jump(p, s, *path);
		break;
	}
	path->cases &= ~s->condition.must;
}

static void walk(struct pipeline *p, struct element *processor, struct path path)
{
	if (is_exhausted(p))
		return;
	const struct name_list entered = {take(p->d, processor, "@state", ""), path.processors};
	path.processors = &entered;
	processor->is_reached |= !path.trial;
	EACH_CHILD(mailet, processor, "mailet")
	{
		p->steps++;
		if (!path.cases || is_exhausted(p))
			return;
		struct step step = {
			processor, mailet, james_class(take(p->d, mailet, "@class", ""))};
		take_step(p, &step, &path);
	}
	if (!path.cases)
		return;
	if (path.trial)
		path.trial->may_stop = true;
	draft_note(p->d, FINDING_DIFFERS, processor,
		"James drops mail at the end of %s; the repository unrouted keeps it",
		entered.name);
	write_rule(p, &(struct step){processor, .class = "the end"}, &path, NULL,
		"{store: unrouted}", false);
}

/* ---- The whole pipeline ---- */

static void note_unreached(struct pipeline *p)
{
	EACH_CHILD(processor, p->processors, "processor")
	{
		if (!processor->is_reached)
			draft_note(p->d, FINDING_DIFFERS, processor,
				"no accepted mail comes to the processor %s; refusals and bounces "
				"are built in",
				take(p->d, processor, "@state", ""));
		EACH_CHILD(mailet, processor, "mailet")
		{
			const char *class = james_class(take(p->d, mailet, "@class", ""));
			if (!mailet->is_reached && !is_one_of(class, ERROR_HANDLERS))
				draft_note(p->d, FINDING_UNTRANSLATED, mailet,
					"%s is left out: no accepted mail comes to it", class);
		}
		take_all(processor, "@enableJmx mailet matcher");
	}
}

/* Sets outbound.hold if James may stop or reroute its own bounces, notices and Sieve redirects. In
 * Holdfast, such mail passes only the rules of the stage `send`. */
static void guard_own_mail(struct pipeline *p, const struct trial *own)
{
	if (own->route && !own->may_stop)
		return;
	draft_set(p->d, p->processors, "outbound.hold", "yes");
	draft_note(p->d, FINDING_UNTRANSLATED, p->processors,
		"James may stop or route its own bounces, notices and Sieve redirects, which pass "
		"no rule of the stage data here, so outbound.hold is set; write rules at the stage "
		"send if you need them");
}

static void write_routes(struct pipeline *p)
{
	struct buf out = buf_in(&p->d->op->arena);
	if (!p->route_count || (p->route_count == 1 && strcmp(p->routes[0], "  relay: mx\n") == 0))
		return;
	for (size_t i = 0; i < p->route_count; i++)
		buf_printf(&out, "- name: james-%zu\n%s%s", i + 1, p->routes[i],
			i ? "  rules_only: yes\n" : "");
	draft_set(p->d, p->processors, "outbound.routes_file",
		draft_file(p->d, "routes.yaml", arena_cstr(&p->d->op->arena, buf_as_slice(&out))));
}

const char *translated_classes(struct draft *d)
{
	return draft_text(d, "%s %s", mailet_names(d), matcher_names(d));
}

static bool has_matcher(const struct element *element, const char *class)
{
	bool has = is_one_of(element->name, "@match @notmatch") &&
		   strcmp(james_class(element->text), class) == 0;
	for (const struct element *child = element->children; child && !has; child = child->next)
		has = has_matcher(child, class);
	return has;
}

struct error *convert_pipeline(struct draft *d, struct element *container)
{
	const char *postmaster = take(d, element_child(container, "context"), "postmaster", "");
	struct pipeline p = {d, element_child(container, "processors"),
		strchr(postmaster, '@') ? postmaster : "postmaster",
		.rules = buf_in(&d->op->arena)};
	struct element *root = find_processor(&p, "root");
	if (!root)
		return op_fail(d->op, ERR_INVALID, "mailetcontainer.xml has no processor \"root\"");
	take_all(container, "@enableJmx spooler");
	p.processors->is_used = true;
	if (strchr(postmaster, '@'))
		draft_note(d, FINDING_NEXT, container,
			"make postmaster in each domain an alias of %s", postmaster);
	p.knows_logins = has_matcher(p.processors, "SMTPAuthSuccessful");
	p.knows_jmap = has_matcher(p.processors, "SentByJmap");
	p.knows_own_mail = has_matcher(p.processors, "SentByMailet");
	struct trial own = trial_walk(&p, TO_OUTSIDE, NULL);
	if (own.route)
		route_action(&p, own.route);
	own = trial_walk(&p, TO_OUTSIDE, NULL);
	walk(&p, root, (struct path){ALL_CASES});
	if (is_exhausted(&p))
		return op_fail(d->op, ERR_INVALID,
			"the flattened pipeline exceeds the limits of a rules file");
	if (!p.has_mappings)
		draft_note(d, FINDING_UNTRANSLATED, root,
			"James applies no mappings here, and Holdfast always does");
	p.rules.len = p.needed;
	guard_own_mail(&p, &own);
	convert_defaults(&p);
	note_unreached(&p);
	write_routes(&p);
	draft_set(d, root, "outbound.enabled", "yes");
	draft_set(d, root, "rules.file",
		draft_file(d, "rules.yaml",
			draft_text(d, "%s%s", leading_rules(&p),
				arena_cstr(&d->op->arena, buf_as_slice(&p.rules)))));
	return NULL;
}
