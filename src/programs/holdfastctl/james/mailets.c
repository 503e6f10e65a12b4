/* Translates James's mailets into the actions of rules, following their source code in James 3.8.
 * The table `mailets` maps each class to a function, which reads the mailet's parameters and
 * returns its effect, with any difference in behaviour. An unknown class or parameter makes the
 * effect a problem, which pipeline.c reports. */

#include "programs/holdfastctl/james/pipeline.h"

#include "format/james_names.h"

/* Untranslated mailets that neither stop nor reroute a mail. Those in PASSING_WITH_CHANGES may
 * change its header. */
#define PASSING                                                                                    \
	"JMAPFiltering ContactExtractor AmqpForwardAttribute ICalendarParser ICALToJsonAttribute " \
	"MimeDecodingMailet ExtractMDNOriginalJMAPMessageId"
#define PASSING_WITH_CHANGES \
	"ICALToHeader TextCalendarBodyToAttachment Sign SMIMESign ConvertTo7Bit Expires"

struct call {
	struct pipeline *p;
	struct draft *d;
	struct element *at;
	struct path *path;
	const char *class;
};

static struct effect unknown(const char *problem)
{
	return (struct effect){EFFECT_UNKNOWN, .problem = problem};
}

static const char *required(struct call *c, const char *name)
{
	const char *value = take(c->d, c->at, name, "");
	c->d->unreadable += !*value;
	return value;
}

static const char *action(struct call *c, const char *name, const char *value)
{
	return draft_text(c->d, "{%s: %s}", name, draft_quote(c->d, value));
}

static const char *also(struct call *c, const char *list, const char *item)
{
	return list ? draft_text(c->d, "%s, %s", list, item) : item;
}

/* ---- Where the mail goes ---- */

static struct effect built_in(struct call *c)
{
	take_all(c->at, "metricName");
	if (strcmp(c->class, "AddDeliveredToHeader") == 0)
		name_list_add(c->d, &c->path->fields, "Delivered-To");
	return (struct effect){EFFECT_BUILT_IN};
}

static struct effect rewrite(struct call *c)
{
	take_all(c->at, "errorProcessor");
	return (struct effect){EFFECT_REWRITE};
}

static struct effect to_processor(struct call *c)
{
	take_all(c->at, "notice");
	return (struct effect){EFFECT_JUMP, .target = required(c, "processor")};
}

static struct effect null(struct call *c)
{
	return (struct effect){EFFECT_FINAL, "discard"};
}

static struct effect local_delivery(struct call *c)
{
	take_all(c->at, "retries");
	if (!take_flag(c->d, c->at, "consume", true))
		return unknown("no rule delivers a mail and then goes on");
	return (struct effect){EFFECT_DELIVER, "accept"};
}

static struct effect to_repository(struct call *c)
{
	const bool is_by_domain = strcmp(c->class, "ToRepository") != 0;
	const bool passes = take_flag(c->d, c->at, "passThrough", false);
	const char *url = required(c, is_by_domain ? "urlPrefix" : "repositoryPath");
	const struct slice path = james_repository_name(&c->d->op->arena, slice_from_cstr(url));
	take_all(c->at, "notice");
	if (!path.len || !take_flag(c->d, c->at, "allowRepositoryCreation", true))
		return unknown("the repository has no name, or must not be created");

	const char *name = draft_text(c->d, "%s%s",
		draft_name(c->d, arena_cstr(&c->d->op->arena, path), is_by_domain ? 30 : 64),
		is_by_domain ? "-${sender_domain}" : "");
	return (struct effect){passes ? EFFECT_EDIT : EFFECT_FINAL,
		action(c, passes ? "store_copy" : "store", name),
		.difference =
			is_by_domain ? "domains that are not local share a repository" : NULL};
}

static const char *plain_addresses(struct call *c, const char *list)
{
	const char *out = NULL;
	for (const char *word; (word = next_word(c->d, &list, ","));) {
		if (!strchr(word, '@') || strpbrk(word, " <>\"()"))
			return NULL;
		out = also(c, out, draft_quote(c->d, word));
	}
	return out;
}

static struct effect forward(struct call *c)
{
	const char *targets = take(c->d, c->at, "forwardto", take(c->d, c->at, "forwardTo", ""));
	const char *list = plain_addresses(c, targets);
	const bool passes = take_flag(c->d, c->at, "passThrough", false);
	if (!list)
		return unknown("forwardTo is not a list of plain addresses");
	return (struct effect){passes ? EFFECT_COPY : EFFECT_FINAL,
		draft_text(c->d, "{%s: [%s]}", passes ? "copy" : "redirect", list), targets,
		.difference = "the whole mail is forwarded, where James 3.8.1 leaves its body out"};
}

/* Translates Redirect and Resend, but only if they pass the mail on unchanged. */
static struct effect resend(struct call *c)
{
	const bool is_redirect = strcmp(c->class, "Redirect") == 0;
	const char *targets =
		take(c->d, c->at, "recipients", is_redirect ? take(c->d, c->at, "to", "") : "");
	const char *list = plain_addresses(c, targets);
	const bool passes = take_flag(c->d, c->at, "passThrough", false);
	take_all(c->at, "static fakeDomainCheck");
	if (!list)
		return unknown("recipients is not a list of plain addresses");
	if (strcasecmp(take(c->d, c->at, "inline", "unaltered"), "unaltered") != 0 ||
		strcasecmp(take(c->d, c->at, "attachment", "none"), "none") != 0)
		return unknown("it makes a new mail; write a rule with the action notify");

	const char *sender = take(c->d, c->at, "reversePath", "unaltered");
	const char *value = draft_text(c->d, "[%s]", list);
	if (!is_one_of(sender, "unaltered sender")) {
		if (strcmp(sender, "postmaster") == 0)
			sender = c->p->postmaster;
		sender = strcmp(sender, "null") == 0 ? "\"<>\""
			 : strchr(sender, ',')       ? NULL
						     : plain_addresses(c, sender);
		if (!sender)
			return unknown("reversePath is not one plain address");
		value = draft_text(c->d, "{to: %s, sender: %s}", value, sender);
	}
	return (struct effect){passes ? EFFECT_COPY : EFFECT_FINAL,
		draft_text(c->d, "{%s: %s}", passes ? "copy" : "redirect", value), targets,
		.difference = is_redirect
				      ? "the To field is not replaced, and a null sender stays null"
				      : "a null sender stays null"};
}

static struct effect notify(struct call *c)
{
	const bool is_dsn = strcmp(c->class, "DSNBounce") == 0;
	const bool to_postmaster = strcmp(c->class, "NotifyPostmaster") == 0;
	const bool passes = take_flag(c->d, c->at, "passThrough", true);
	const char *attachment = take(c->d, c->at, "attachment", "message");
	const char *prefix = take(c->d, c->at, "prefix", "Re:");
	const char *text = take(c->d, c->at, "notice",
		take(c->d, c->at, is_dsn ? "messageString" : "message",
			"Your message could not be delivered."));
	take_all(c->at, "inline attachError to");
	if (is_dsn && !passes)
		return (struct effect){EFFECT_FINAL, "bounce",
			.difference = "the report has the same wording as all bounces"};
	const char *from =
		take(c->d, c->at, "sender", take(c->d, c->at, "sendingAddress", "postmaster"));
	if (strcmp(from, "postmaster") != 0 && !plain_addresses(c, from))
		return unknown("the sender of the notice is not a plain address");
	return (struct effect){passes ? EFFECT_EDIT : EFFECT_FINAL,
		draft_text(c->d, "{notify: {to: %s, subject: %s, text: %s, attach: %s%s}}%s",
			to_postmaster ? draft_quote(c->d, c->p->postmaster) : "sender",
			draft_quote(c->d,
				draft_text(c->d, "%s%s${subject}", prefix, *prefix ? " " : "")),
			draft_quote(c->d, text),
			strcasecmp(attachment, "message") == 0 ? "message"
			: strcasecmp(attachment, "heads") == 0 ? "header"
							       : "nothing",
			strchr(from, '@') ? draft_text(c->d, ", from: %s", draft_quote(c->d, from))
					  : "",
			passes ? "" : ", discard"),
		.difference = "the notice has only the text, and only local mailboxes get one "
			      "about automatic mail"};
}

static void check_bounce_processor(struct call *c, const char *name)
{
	EACH_CHILD(processor, c->p->processors, "processor")
	{
		if (strcmp(take(c->d, processor, "@state", ""), name) != 0)
			continue;
		EACH_CHILD(mailet, processor, "mailet")
		{
			const char *class = james_class(take(c->d, mailet, "@class", ""));
			if (!is_one_of(class, "DSNBounce MetricsMailet"))
				draft_note(c->d, FINDING_UNTRANSLATED, mailet,
					"%s handles failed mail; write a rule at the stage result",
					class);
		}
	}
}

static struct effect remote_delivery(struct call *c)
{
	struct draft *d = c->d;
	const char *hosts = take(d, c->at, "gateway", ""),
		   *port = take(d, c->at, "gatewayPort", "25");
	const char *user =
		take(d, c->at, "gatewayUsername", take(d, c->at, "gatewayusername", NULL));
	const char *password = take(d, c->at, "gatewayPassword", ""), *relay = NULL;
	const char *helo = take(d, c->at, "heloName", NULL), *source = take(d, c->at, "bind", NULL);
	const bool is_tls = take_flag(d, c->at, "sslEnable", false);
	const bool starts_tls = take_flag(d, c->at, "startTLS", false);
	const bool verifies = take_flag(d, c->at, "verifyServerIdentity", true);
	check_bounce_processor(c, take(d, c->at, "bounceProcessor", ""));
	take_all(c->at, "outgoing outgoingQueue delayTime maxRetries maxDnsProblemRetries timeout "
			"deliveryThreads sendpartial connectiontimeout usePriority loadBalancing");
	for (const char *host; (host = next_word(d, &hosts, ","));)
		relay = also(
			c, relay, strchr(host, ':') ? host : draft_text(d, "%s:%s", host, port));
	if (is_tls && !relay)
		return unknown("sslEnable requires a gateway here");
	const char *route = draft_text(d, "  relay: %s\n", relay ? draft_quote(d, relay) : "mx");
	if (relay && (is_tls || (starts_tls && verifies)))
		route = draft_text(d, "%s  tls: %s\n", route, is_tls ? "implicit" : "starttls");
	if (helo)
		route = draft_text(d, "%s  helo: %s\n", route, draft_quote(d, helo));
	if (source)
		route = draft_text(d, "%s  source_address: %s\n", route, draft_quote(d, source));
	if (relay && user) {
		const char *file = draft_file(d, draft_text(d, "gateway-%lu.password", c->at->line),
			draft_text(d, "%s\n", password));
		if (!file || !*password)
			return unknown(
				"the gateway's password is missing, or shares a line with another");
		route = draft_text(d, "%s  user: %s\n  password_file: %s\n", route,
			draft_quote(d, user), draft_quote(d, file));
	}
	return (struct effect){EFFECT_RELAY, .target = route,
		.difference =
			relay && (user || starts_tls || is_tls)
				? "the gateway's certificate must be valid, and the queue has "
				  "its own retry schedule"
				: "the queue has its own retry schedule"};
}

static struct effect rate_limit(struct call *c)
{
	static const char *const limits[][2] = {
		{"count", "messages"}, {"recipients", "recipients"}, {"size", "bytes"}};
	const bool is_per_sender = strcmp(c->class, "PerSenderRateLimit") == 0;
	const char *period = required(c, "duration"), *fields = NULL;
	const char *per = is_per_sender                              ? "sender"
			  : strcmp(c->class, "GlobalRateLimit") == 0 ? "server"
								     : "recipient";
	take_all(c->at, "keyPrefix precision rateLimiterTimeout totalSize");
	if (element_child(c->at, "totalSize"))
		draft_note(c->d, FINDING_UNTRANSLATED, c->at,
			"totalSize is left out; limit the recipients and the size instead");
	for (size_t i = 0; i < ARRAY_SIZE(limits); i++) {
		const char *value = take(c->d, c->at, limits[i][0], NULL);
		if (value)
			fields = also(c, fields,
				draft_text(c->d, "%s: %s", limits[i][1], draft_quote(c->d, value)));
	}
	const char *processor = take(c->d, c->at, "exceededProcessor", "error");
	if (!fields)
		return (struct effect){EFFECT_BUILT_IN};

	/* A duration without a unit is in seconds, and James does not limit the empty sender. */
	if (!period[strspn(period, "0123456789")])
		period = draft_text(c->d, "%s s", period);
	return (struct effect){EFFECT_JUMP, .target = processor,
		.counter = draft_text(c->d, "%s{rate_over: {per: %s, %s, period: %s}}",
			is_per_sender ? "{not: {given_sender: \"<>\"}}, " : "", per, fields,
			draft_quote(c->d, period)),
		.difference = "a period starts with its first mail, and nodes share their counters "
			      "only with redis.address"};
}

static struct effect rspamd_scanner(struct call *c)
{
	if (!convert_rspamd_scanner(c->d, c->at))
		return unknown("rspamdUrl is missing, or is not a plain URL");
	return (struct effect){
		EFFECT_BUILT_IN, .difference = "rspamd scans all mail before the rules; its action "
					       "reject refuses the mail, and spam goes to Junk"};
}

/* ---- Changes ---- */

static struct effect add_header(struct call *c)
{
	const char *name = required(c, "name");
	name_list_add(c->d, &c->path->fields, name);
	return (struct effect){
		EFFECT_EDIT, draft_text(c->d, "{add_header: {%s: %s}}", draft_quote(c->d, name),
				     draft_quote(c->d, required(c, "value")))};
}

static struct effect remove_header(struct call *c)
{
	const char *names = required(c, "name"), *list = NULL;
	if (strpbrk(names, " \t\n"))
		return (struct effect){EFFECT_UNTRANSLATED,
			.problem = "James ignores a name with a space around it; remove the space"};
	for (const char *name; (name = next_word(c->d, &names, ","));) {
		name_list_add(c->d, &c->path->fields, name);
		list = also(c, list, draft_quote(c->d, name));
	}
	return (struct effect){
		EFFECT_EDIT, draft_text(c->d, "{remove_header: [%s]}", list ? list : "")};
}

static struct effect prefix_subject(struct call *c)
{
	name_list_add(c->d, &c->path->fields, "Subject");
	return (struct effect){EFFECT_EDIT,
		action(c, "prefix_subject", required(c, "subjectPrefix")),
		.difference = "a subject that has the prefix does not get it again"};
}

static struct effect footer(struct call *c)
{
	return (struct effect){EFFECT_EDIT, action(c, "footer", required(c, "text"))};
}

static const char *folder_path(struct call *c, const char *name)
{
	char *path = draft_text(c->d, "%s", name);
	if (c->d->separator == '/')
		return path;
	c->d->unreadable += !c->d->separator || strchr(path, '/');
	for (char *dot = path; (dot = strchr(dot, '.'));)
		*dot = '/';
	return path;
}

static struct effect storage_directive(struct call *c)
{
	const char *folder = take(c->d, c->at, "targetFolderName", NULL);
	const char *keywords = take(c->d, c->at, "keywords", ""), *flags = NULL, *actions = NULL;
	if (take_flag(c->d, c->at, "seen", false))
		flags = "'\\Seen'";
	if (take_flag(c->d, c->at, "important", false))
		flags = also(c, flags, "'\\Flagged'");
	for (const char *word; (word = next_word(c->d, &keywords, ","));)
		flags = also(c, flags, draft_quote(c->d, word));
	if (folder)
		actions = action(c, "folder", folder_path(c, folder));
	if (flags)
		actions = also(c, actions, draft_text(c->d, "{flags: [%s]}", flags));
	return (struct effect){actions ? EFFECT_EDIT : EFFECT_BUILT_IN, actions};
}

static struct effect sender_folder(struct call *c)
{
	if (take_flag(c->d, c->at, "consume", false))
		return unknown("with consume, mail without a login would be lost");
	return (struct effect){EFFECT_EDIT,
		action(c, "file_for_sender", folder_path(c, take(c->d, c->at, "folder", "Sent"))),
		.difference = "the copy is for the login, not the sender, and is marked as read"};
}

/* James's priorities go from 0 to 9, and 5 is normal. */
static struct effect priority(struct call *c)
{
	const char *value = required(c, "priority");
	if (!ascii_is_digit(value[0]) || value[1])
		return (struct effect){
			EFFECT_UNTRANSLATED, .problem = "the priority is not from 0 to 9"};
	return (struct effect){EFFECT_EDIT, draft_text(c->d, "{priority: %d}", value[0] - '5')};
}

static const char *untag(struct call *c, const char *name)
{
	return action(c, "untag", draft_text(c->d, "%s=*", name));
}

static struct effect set_attributes(struct call *c)
{
	const char *actions = NULL;
	for (struct element *child = c->at->children; child; child = child->next) {
		if (child->name[0] == '@')
			continue;
		const char *value = take(c->d, c->at, child->name, "");
		actions = also(c, also(c, actions, untag(c, child->name)),
			action(c, "tag", draft_text(c->d, "%s=%s", child->name, value)));
		name_list_add(c->d, &c->path->attributes, child->name);
		if (strlen(actions) > KIB(16))
			return unknown("there are too many attributes");
	}
	return (struct effect){actions ? EFFECT_MARK : EFFECT_BUILT_IN, actions};
}

static struct effect remove_attributes(struct call *c)
{
	const char *names = required(c, "name"), *actions = NULL;
	/* James's own attributes cannot be removed here, because they record facts such as the
	 * login. */
	if (strstr(names, "org.apache.") || strpbrk(names, "*?\\") || strlen(names) > KIB(4))
		return unknown("only the attributes of SetMailAttribute can be removed");
	for (const char *name; (name = next_word(c->d, &names, ","));)
		actions = also(c, actions, untag(c, name));
	return (struct effect){actions ? EFFECT_MARK : EFFECT_BUILT_IN, actions};
}

static struct effect log_message(struct call *c)
{
	take_all(c->at, "headers body maxBody comment level");
	const bool passes = take_flag(c->d, c->at, "passThrough", true);
	return (struct effect){passes ? EFFECT_EDIT : EFFECT_FINAL, passes ? "log" : "discard",
		.difference = "the log has no content"};
}

/* Returns the value of a tag in the DKIM signature's template, but only if the value is safe to use
 * in a file path. */
static const char *dkim_tag(struct call *c, const char *template, const char *tag)
{
	for (const char *pair; (pair = next_word(c->d, &template, ";"));) {
		const char *name = next_word(c->d, &pair, "="),
			   *value = next_word(c->d, &pair, "=");
		if (name && value && strcmp(name, tag) == 0 && *value && *value != '.' &&
			!value[strspn(value, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
					     "0123456789._-")])
			return value;
	}
	return NULL;
}

static struct effect dkim_sign(struct call *c)
{
	const char *template = required(c, "signatureTemplate");
	const char *domain = dkim_tag(c, template, "d"), *selector = dkim_tag(c, template, "s");
	const char *key = take(c->d, c->at, "privateKey", "");
	take_all(c->at, "forceCRLF privateKeyFilepath privateKeyPassword");
	name_list_add(c->d, &c->path->fields, "DKIM-Signature");
	struct buf pem = buf_in(&c->d->op->arena);
	/* Each line of the key is trimmed, because the key is usually indented in the XML, and
	 * OpenSSL does not accept that. */
	for (const char *line, *rest = key; (line = next_word(c->d, &rest, "\n"));)
		buf_printf(&pem, "%s%s", line, *line ? "\n" : "");
	if (!domain || !selector || !strstr(key, "PRIVATE KEY-----") || strstr(key, "ENCRYPTED") ||
		!draft_file(c->d, draft_text(c->d, "dkim/%s/%s.private", domain, selector),
			arena_cstr(&c->d->op->arena, buf_as_slice(&pem))))
		return (struct effect){EFFECT_UNTRANSLATED,
			.problem = "only an unencrypted privateKey with d= and s= is copied; use "
				   "`holdfastctl dkim import`"};
	draft_note(c->d, FINDING_NEXT, c->at,
		"once the domain exists, run `holdfastctl dkim import-all %s/dkim`", c->d->folder);
	return (struct effect){EFFECT_BUILT_IN,
		.difference =
			"the key signs the outbound mail of its domain, whatever the matcher"};
}

static const struct {
	const char *names;
	struct effect (*translate)(struct call *c);
} mailets[] = {
	{"PostmasterAlias Sieve VacationMailet AddDeliveredToHeader MetricsMailet", built_in},
	{"RecipientRewriteTable", rewrite},
	{"ToProcessor", to_processor},
	{"Null", null},
	{"LocalDelivery", local_delivery},
	{"RemoteDelivery", remote_delivery},
	{"ToRepository ToSenderDomainRepository", to_repository},
	{"Forward", forward},
	{"Redirect Resend", resend},
	{"Bounce DSNBounce NotifySender NotifyPostmaster", notify},
	{"PerSenderRateLimit PerRecipientRateLimit GlobalRateLimit", rate_limit},
	{"RspamdScanner", rspamd_scanner},
	{"SetMimeHeader", add_header},
	{"RemoveMimeHeader", remove_header},
	{"AddSubjectPrefix", prefix_subject},
	{"AddFooter", footer},
	{"WithStorageDirective", storage_directive},
	{"ToSenderFolder", sender_folder},
	{"WithPriority", priority},
	{"SetMailAttribute", set_attributes},
	{"RemoveMailAttribute", remove_attributes},
	{"LogMessage", log_message},
	{"DKIMSign", dkim_sign},
};

const char *mailet_names(struct draft *d)
{
	const char *names = mailets[0].names;
	for (size_t i = 1; i < ARRAY_SIZE(mailets); i++)
		names = draft_text(d, "%s %s", names, mailets[i].names);
	return names;
}

/* Returns `effect`, or a problem if the mailet has a parameter that is unknown or unreadable,
 * because that parameter may change what the mailet does. */
static struct effect checked(struct call *c, struct effect effect, size_t unreadable)
{
	take_all(c->at, "@match @notmatch debug onMailetException onMatchException "
			"@onMailetException @onMatchException");
	const struct element *unused = first_unused(c->at);
	if (effect.problem || (!unused && c->d->unreadable == unreadable))
		return effect;
	return (struct effect){effect.kind == EFFECT_EDIT ? EFFECT_UNTRANSLATED : EFFECT_UNKNOWN,
		.problem = unused ? draft_text(c->d, "its parameter %s is not known", unused->name)
				  : "a parameter is missing or cannot be read"};
}

struct effect translate_mailet(struct pipeline *p, struct element *mailet, struct path *path)
{
	const size_t unreadable = p->d->unreadable;
	struct call c = {p, p->d, mailet, path, james_class(take(p->d, mailet, "@class", ""))};
	for (size_t i = 0; i < ARRAY_SIZE(mailets); i++)
		if (is_one_of(c.class, mailets[i].names))
			return checked(&c, mailets[i].translate(&c), unreadable);
	const bool passes =
		is_one_of(c.class, PASSING) ||
		(strcmp(c.class, "StripAttachment") == 0 && !element_child(mailet, "remove"));
	if (!passes)
		name_list_add(p->d, &path->fields, "*");
	return (struct effect){passes || is_one_of(c.class, PASSING_WITH_CHANGES)
				       ? EFFECT_UNTRANSLATED
				       : EFFECT_UNKNOWN,
		.problem = draft_text(
			p->d, "it has no translation%s", equivalent_hint(p->d, c.class))};
}
