/* Translates James's matchers into the conditions of rules, following their source code in James
 * 3.8. The table `matchers` maps each class to a function that returns a predicate. A predicate has
 * the condition's text, and the cases of mail in which the condition may hold and must hold. A
 * condition that the path through the pipeline has already decided therefore becomes a constant. */

#include "programs/holdfastctl/james/pipeline.h"

#include "net/networks.h"

#define SPACES ", \t\n"

struct match {
	struct pipeline *p;
	struct draft *d;
	const struct path *path;
	const char *class, *argument;
};

static struct predicate constant(bool holds)
{
	return (struct predicate){.may = holds ? ALL_CASES : 0, .must = holds ? ALL_CASES : 0};
}

static struct predicate test(const char *text)
{
	return (struct predicate){text, ALL_CASES};
}

static struct predicate in_cases(const char *text, unsigned cases)
{
	return (struct predicate){text, cases & ALL_CASES, cases & ALL_CASES};
}

static struct predicate unknown(const char *problem)
{
	return (struct predicate){.may = ALL_CASES, .problem = problem};
}

/* Replaces a condition with a constant if it has the same result for all cases on the path. */
static struct predicate settle(const struct path *path, struct predicate c)
{
	if (!(path->cases & c.may))
		return constant(false);
	return path->cases & ~c.must ? c : constant(true);
}

static struct predicate negate(struct draft *d, struct predicate c)
{
	const unsigned may = c.may;
	c.text = c.text && !c.problem ? draft_text(d, "{not: %s}", c.text) : NULL;
	c.may = ALL_CASES & ~c.must;
	c.must = ALL_CASES & ~may;
	return c;
}

static struct predicate join(struct draft *d, const struct path *path, bool is_all,
	struct predicate a, struct predicate b)
{
	const unsigned neutral = is_all ? ALL_CASES : 0;
	if (a.may == neutral && a.must == neutral)
		return b;
	if (b.may == neutral && b.must == neutral)
		return a;
	const char *start = is_all ? "{all: [" : "{any: [", *text = NULL;
	if (a.text && b.text && strncmp(a.text, start, 7) == 0)
		text = draft_text(d, "%.*s, %s]}", (int)strlen(a.text) - 2, a.text, b.text);
	else if (a.text && b.text)
		text = draft_text(d, "%s%s, %s]}", start, a.text, b.text);
	else if (is_all)
		text = a.text ? a.text : b.text;
	return settle(
		path, (struct predicate){text, is_all ? a.may & b.may : a.may | b.may,
			      is_all ? a.must & b.must : a.must | b.must,
			      a.problem ? a.problem : b.problem, a.caveat ? a.caveat : b.caveat,
			      a.reads_tags || b.reads_tags, a.splits || b.splits});
}

/* A YAML list of the words, each between `before` and `after`. NULL if one has a wildcard. */
static const char *list_of(
	struct match *m, const char *separators, const char *before, const char *after)
{
	struct buf out = buf_in(&m->d->op->arena);
	const char *rest = m->argument;
	if (strpbrk(rest, "*?\\\""))
		return NULL;
	for (const char *word; (word = next_word(m->d, &rest, separators));)
		buf_printf(&out, "%s%s", out.len ? ", " : "",
			draft_quote(m->d, draft_text(m->d, "%s%s%s", before, word, after)));
	return out.len ? draft_text(m->d, "[" SLICE_FMT "]", SLICE_ARG(buf_as_slice(&out))) : NULL;
}

static struct predicate bad_argument(struct match *m)
{
	return unknown(draft_text(m->d, "the condition of %s is not translated", m->class));
}

/* ---- Addresses ---- */

static struct predicate address(struct match *m)
{
	const bool is_sender = strncmp(m->class, "Sender", 6) == 0;
	const bool is_domain = strstr(m->class, "Host") || strstr(m->class, "Domain");
	const char *patterns = NULL;
	if (strstr(m->class, "Regex")) {
		bool ignores_case;
		const char *regex = java_regex(m->d,
			arena_cstr(&m->d->op->arena, slice_trim(slice_from_cstr(m->argument))),
			&ignores_case);
		if (regex)
			patterns = draft_text(m->d, "{regex: %s%s}", draft_quote(m->d, regex),
				ignores_case ? "" : ", case_sensitive: yes");
	} else if (strcmp(m->class, "UserIs") == 0) {
		/* James splits this list only at a comma with a space after it. */
		bool is_spaced = true;
		for (const char *c = m->argument; *c; c++)
			is_spaced &= (*c == ',') == (c[1] == ' ') && *m->argument != ' ';
		const char *list = is_spaced ? list_of(m, SPACES, "", "@*") : NULL;
		if (list)
			patterns = draft_text(m->d, "{matches: %s, case_sensitive: yes}", list);
	} else {
		patterns = list_of(m, SPACES, is_domain ? "*@" : "", "");
		const char *known = m->path->trial ? m->path->trial->address : NULL;
		if (patterns && known && !is_sender)
			return constant(strcasestr(patterns,
				is_domain ? draft_text(m->d, "\"*%s\"", strchr(known, '@'))
					  : draft_quote(m->d, known)));
	}
	if (!patterns)
		return bad_argument(m);
	struct predicate c = test(draft_text(m->d, "{%s: %s}",
		is_sender                                  ? "given_sender"
		: m->path->is_rewritten || m->path->is_own ? "final_recipient"
							   : "addressed_to",
		patterns));
	m->p->tests_senders |= is_sender;
	c.splits = !is_sender;
	return c;
}

static struct predicate sender_is_local(struct match *m)
{
	struct predicate c = test("{sender_local: yes}");
	m->p->tests_senders = true;
	if (strcmp(m->class, "SenderIsLocal") == 0)
		c.caveat = "SenderIsLocal tests only the domain here";
	return c;
}

static struct predicate recipient_is_local(struct match *m)
{
	const bool is_final = m->path->is_rewritten || m->path->is_own;
	struct predicate c = is_final
				     ? in_cases("{recipient_local: yes}", TO_LOCAL)
				     : in_cases("{any: [{recipient_local: yes}, {forwarded: yes}]}",
					       TO_LOCAL | TO_FORWARD);
	if (!is_final && strcmp(m->class, "RecipientIsLocal") == 0)
		c.caveat =
			"before RecipientRewriteTable, RecipientIsLocal also holds for groups here";
	c.splits = true;
	return c;
}

static struct predicate recipient_count(struct match *m)
{
	const bool is_single = strcmp(m->class, "IsSingleRecipient") == 0;
	uint32_t count = 1;
	if (!is_single && !slice_parse_u32(slice_from_cstr(m->argument), &count))
		return bad_argument(m);
	struct predicate c = test(draft_text(m->d, "{recipients_over: %u}", count));
	if (m->path->is_split)
		c.caveat = "James counts the recipients that are left after mappings and matchers, "
			   "and a rule those that the client gave";
	return is_single ? negate(m->d, c) : c;
}

/* ---- The client ---- */

static struct predicate client(struct match *m)
{
	const char *list = james_networks(m->d, m->argument);
	if (!list || !*list)
		return bad_argument(m);
	m->argument = list;
	m->p->tests_clients = true;

	/* Up to 3.6, James forwards a mail as a new one from loopback. Later versions keep the
	 * client's address, so their pipelines recognise such mail with SentByMailet. A pipeline
	 * without that matcher is taken to be for 3.6 or older. */
	const struct predicate c =
		m->path->is_own && !m->p->knows_own_mail
			? constant(networks_contain(slice_from_cstr(list), "127.0.0.1"))
			: test(draft_text(m->d, "{client: %s}", list_of(m, SPACES, "", "")));
	return strstr(m->class, "Not") ? negate(m->d, c) : c;
}

/* Builds a condition about SMTP clients. If the pipeline has no matcher for JMAP, mail from JMAP
 * counts as that of an SMTP login, with the same rights and restrictions. */
static struct predicate over_smtp(struct match *m, const char *condition, unsigned cases)
{
	const bool is_apart = m->p->knows_jmap;
	return in_cases(draft_text(m->d, "{%s%s}", condition, is_apart ? ", jmap: no" : ""),
		m->path->trial ? 0 : cases | (is_apart ? 0 : BY_JMAP));
}

static struct predicate has_login(struct match *m)
{
	return over_smtp(m, "authenticated: yes", BY_LOGIN);
}

static struct predicate login_is(struct match *m)
{
	const char *list = list_of(m, SPACES, "", "");
	if (!list || !strchr(list, '@'))
		return bad_argument(m);
	/* James's logins are in lower case, and it compares them exactly. */
	struct predicate c = over_smtp(
		m, draft_text(m->d, "login: {is: %s, case_sensitive: yes}", list), BY_LOGIN);
	c.must = 0;
	return c;
}

static struct predicate may_relay(struct match *m)
{
	return over_smtp(m, "trusted: yes", BY_LOGIN | BY_NETWORK);
}

static struct predicate by_jmap(struct match *m)
{
	return in_cases("{jmap: yes}", m->path->trial ? 0 : BY_JMAP);
}

static struct predicate by_mailet(struct match *m)
{
	return constant(m->path->is_own);
}

/* ---- The message ---- */

static struct predicate size(struct match *m)
{
	struct slice text = slice_trim(slice_from_cstr(m->argument));
	const int unit = text.len ? ascii_lower(AT(text, text.len - 1)) : 0;
	const unsigned shift = unit == 'k' ? 10 : unit == 'm' ? 20 : 0;
	uint32_t number;
	text.len -= shift != 0;
	if (!slice_parse_u32(text, &number) || number > (uint32_t)INT32_MAX >> shift)
		return bad_argument(m);
	return test(draft_text(m->d, "{size_over: %u}", number << shift));
}

static struct predicate lines(struct match *m)
{
	uint32_t count;
	if (!slice_parse_u32(slice_from_cstr(m->argument), &count) || !count)
		return bad_argument(m);
	return test(draft_text(m->d, "{lines_over: %u}", count));
}

/* Translates the matchers for DSN requests. By default, a recipient without NOTIFY matches only
 * DSNFailureRequested, and the matcher's argument reverses that. */
static struct predicate dsn_request(struct match *m)
{
	const bool is_failure = strcmp(m->class, "DSNFailureRequested") == 0;
	const char *word = is_failure                                   ? "failure"
			   : strcmp(m->class, "DSNDelayRequested") == 0 ? "delay"
									: "success";
	if (*m->argument && strcmp(m->argument, is_failure ? "shouldNotMatchByDefault"
							   : "shouldMatchByDefault") != 0)
		return bad_argument(m);

	struct predicate c = test(draft_text(m->d, "{dsn_requested: [%s%s]}", word,
		is_failure == !*m->argument ? ", default" : ""));
	c.splits = true;
	return c;
}

/* Builds a condition on a header field. If `type` is NULL, the condition is that the field
 * exists. */
static struct predicate field(
	struct match *m, const char *name, const char *type, const char *value)
{
	for (const struct name_list *f = m->path->fields; f; f = f->next)
		if (strcasecmp(f->name, name) == 0 || strcmp(f->name, "*") == 0)
			return unknown(draft_text(m->d,
				"an earlier mailet may change %s, and a rule sees the message as "
				"it "
				"came; use a tag",
				name));
	name = draft_quote(m->d, name);
	if (!type)
		return test(draft_text(m->d, "{header: %s}", name));
	return test(draft_text(m->d, "{header: {name: %s, %s: %s, case_sensitive: yes}}", name,
		type, draft_quote(m->d, value)));
}

static struct predicate has_header(struct match *m)
{
	struct predicate all = constant(true);
	const char *rest = m->argument;
	if (!rest[strspn(rest, "+= ")])
		return bad_argument(m);
	for (const char *one; (one = next_word(m->d, &rest, "+"));) {
		const char *name = next_word(m->d, &one, "="), *value = next_word(m->d, &one, "=");
		if (!name)
			return bad_argument(m);
		all = join(m->d, m->path, true, all, field(m, name, value ? "is" : NULL, value));
	}
	return all;
}

static struct predicate subject(struct match *m)
{
	if (strcmp(m->class, "SubjectIs") == 0)
		return field(m, "Subject", "is", m->argument);
	struct buf pattern = buf_in(&m->d->op->arena);
	for (const char *c = m->argument; *c; c++)
		buf_printf(&pattern, "%s%c", strchr("*?\\", *c) ? "\\" : "", *c);
	buf_append_char(&pattern, '*');
	return field(m, "Subject", "matches", arena_cstr(&m->d->op->arena, buf_as_slice(&pattern)));
}

static bool is_set_by_a_mailet(struct pipeline *p, const char *attribute)
{
	EACH_CHILD(processor, p->processors, "processor")
	EACH_CHILD(mailet, processor, "mailet")
	{
		const struct element *class = element_child(mailet, "@class");
		if (class && strcmp(james_class(class->text), "SetMailAttribute") == 0 &&
			element_child(mailet, attribute))
			return true;
	}
	return false;
}

static struct predicate attribute(struct match *m)
{
	const bool has_value = strstr(m->class, "Value");
	const char *rest = m->argument, *name = has_value ? next_word(m->d, &rest, ",") : rest;
	if (!name || (has_value && *rest != ','))
		return bad_argument(m);
	if (!is_set_by_a_mailet(m->p, name) || strncmp(name, "org.apache.", 11) == 0)
		return unknown(draft_text(m->d, "Java code sets the attribute %s", name));
	const struct name_list *set = m->path->attributes;
	while (set && strcmp(set->name, name) != 0)
		set = set->next;
	if (!set)
		return constant(false);
	const struct slice value = has_value ? slice_trim(slice_from_cstr(rest + 1)) : SLICE("*");
	struct predicate c = test(draft_text(m->d, "{tagged: {%s: %s, case_sensitive: yes}}",
		has_value ? "is" : "matches",
		draft_quote(m->d, draft_text(m->d, "%s=" SLICE_FMT, name, SLICE_ARG(value)))));
	c.reads_tags = true;
	return c;
}

static struct predicate sender_is_null(struct match *m)
{
	m->p->tests_senders = true;
	return test("{given_sender: \"<>\"}");
}

static struct predicate all(struct match *m)
{
	return constant(true);
}

static const struct {
	const char *names;
	struct predicate (*translate)(struct match *m);
} matchers[] = {
	{"All", all},
	{"SenderIs SenderIsRegex SenderHostIs SenderDomainIs RecipientIs RecipientIsRegex HostIs "
	 "RecipientDomainIs UserIs",
		address},
	{"SenderIsNull", sender_is_null},
	{"SenderIsLocal SenderHostIsLocal", sender_is_local},
	{"RecipientIsLocal HostIsLocal", recipient_is_local},
	{"IsSingleRecipient TooManyRecipients", recipient_count},
	{"RemoteAddrInNetwork RemoteAddrNotInNetwork", client},
	{"SMTPAuthSuccessful", has_login},
	{"SMTPAuthUserIs", login_is},
	{"SMTPIsAuthNetwork", may_relay},
	{"SentByJmap", by_jmap},
	{"SentByMailet", by_mailet},
	{"SizeGreaterThan", size},
	{"TooManyLines", lines},
	{"DSNSuccessRequested DSNFailureRequested DSNDelayRequested", dsn_request},
	{"HasHeader", has_header},
	{"SubjectIs SubjectStartsWith", subject},
	{"HasMailAttribute HasMailAttributeWithValue", attribute},
};

const char *matcher_names(struct draft *d)
{
	const char *names = "And Or Not Xor RelayLimit";
	for (size_t i = 0; i < ARRAY_SIZE(matchers); i++)
		names = draft_text(d, "%s %s", names, matchers[i].names);
	return names;
}

static struct predicate composite(struct match *m, struct element *at)
{
	struct draft *d = m->d;
	const bool is_all = strcmp(m->class, "And") == 0;
	struct predicate c = constant(is_all && element_child(at, "matcher"));
	EACH_CHILD(child, at, "matcher")
	{
		const struct predicate one = translate_matcher(m->p, NULL, child, m->path);
		if (strcmp(m->class, "Xor") == 0)
			c = join(d, m->path, true, join(d, m->path, false, c, one),
				negate(d, join(d, m->path, true, c, one)));
		else
			c = join(d, m->path, is_all, c, one);
		if (c.text && strlen(c.text) > KIB(64))
			return unknown("the condition is too large");
	}
	return strcmp(m->class, "Not") == 0 ? negate(d, c) : c;
}

static struct predicate by_class(
	struct pipeline *p, struct element *at, const char *given, const struct path *path)
{
	const size_t len = strcspn(given, "=");
	struct match m = {p, p->d, path, james_class(draft_text(p->d, "%.*s", (int)len, given)),
		given + len + (given[len] == '=')};
	if (is_one_of(m.class, "And Or Not Xor"))
		return composite(&m, at);
	for (size_t i = 0; i < ARRAY_SIZE(matchers); i++)
		if (is_one_of(m.class, matchers[i].names))
			return matchers[i].translate(&m);
	return unknown(draft_text(p->d, "the matcher %s is not translated%s", m.class,
		equivalent_hint(p->d, m.class + (strncmp(m.class, "dlp.", 4) == 0 ? 4 : 0))));
}

struct predicate translate_matcher(
	struct pipeline *p, struct element *processor, struct element *at, const struct path *path)
{
	const size_t unreadable = p->d->unreadable;
	const char *inverted = take(p->d, at, "@notmatch", NULL);
	const char *given = take(p->d, at, "@match", inverted ? inverted : "All");
	if (p->d->unreadable != unreadable || (inverted && given != inverted))
		return unknown("the matcher cannot be read");
	EACH_CHILD(named, inverted ? NULL : processor, "matcher")
	{
		if (strcmp(take(p->d, named, "@name", ""), given) == 0)
			return translate_matcher(p, NULL, named, path);
	}
	const struct predicate c = by_class(p, at, given, path);
	return settle(path, inverted ? negate(p->d, c) : c);
}
