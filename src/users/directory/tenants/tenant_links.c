/* Finds and removes the links between a leaving domain and other domains, and records a holdfastctl
 * command that recreates each link. */

#include "users/directory/tenants/tenant_links.h"

#include "base/log.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"

#define ALIASES_PAGE 500

struct parting {
	struct op *op;
	struct accounts *accounts;
	struct slice domain;
	struct slice all; /* the tenant's domains, with `domain` */
	struct ended_links *links;
	bool ends_outside; /* targets in any other domain count, not only in the tenant's */
};

/* Returns whether the target leads from the leaving domain to another domain, or the reverse. */
static bool is_link(const struct parting *p, struct slice from, struct slice to)
{
	return !slice_starts_with(to, ERROR_PREFIX) &&
	       (p->ends_outside || domain_set_has(p->all, target_text(to))) &&
	       domain_set_has(p->domain, from) != domain_set_has(p->domain, target_text(to));
}

/* Appends a word, quoted if necessary, because the customer has chosen the word and the operator
 * will paste it into a shell. */
static void append_word(struct buf *command, struct slice word)
{
	bool is_plain = true;
	for (size_t i = 0; i < word.len; i++) {
		const char c = AT(word, i);
		is_plain &= ascii_is_alpha(c) || ascii_is_digit(c) || (c && strchr("@.-_+", c));
	}

	buf_append(command, is_plain ? SLICE(" ") : SLICE(" '"));
	for (size_t i = 0; i < word.len; i++) {
		const unsigned char c = (unsigned char)AT(word, i);
		if (c == '\'')
			buf_append(command, SLICE("'\\''"));
		else
			buf_append_char(command, c < ' ' || c == 0x7f ? '?' : (char)c);
	}
	if (!is_plain)
		buf_append_char(command, '\'');
}

/* Records the holdfastctl command that recreates a link. `options` is appended without quoting. */
static void note(const struct parting *p, const char *verb, struct slice subject,
	const struct slice *words, size_t count, const char *options)
{
	struct buf command = buf_in(&p->op->arena);
	buf_printf(&command, "holdfastctl %s", verb);
	append_word(&command, subject);
	for (size_t i = 0; i < count; i++)
		append_word(&command, target_text(words[i]));
	buf_printf(&command, "%s", options);

	const char *text = arena_cstr(&p->op->arena, buf_as_slice(&command));
	*ARENA_PUSH(&p->op->arena, p->links->commands, p->links->count) = text;
	log_info(p->op, "tenant-link-ended", FIELD_SLICE("domain", p->domain),
		FIELD_TEXT("recreate", text));
}

static struct error *end_rewriting(const struct parting *p, struct slice domain)
{
	struct domain_rewriting rewriting;
	struct error *err = domain_get_rewriting(p->op, p->accounts, domain, &rewriting);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;

	if (rewriting.alias_of.len && is_link(p, domain, rewriting.alias_of)) {
		note(p, "domain-alias set", domain, &rewriting.alias_of, 1, "");
		TRY(domain_set_alias(p->op, p->accounts, domain, SLICE_NONE));
	}
	for (size_t i = 0; i < rewriting.pattern_count; i++) {
		const struct address_pattern pattern = rewriting.patterns[i];
		if (!is_link(p, domain, pattern.target))
			continue;
		note(p, "pattern set", domain, (struct slice[]){pattern.expression, pattern.target},
			2, "");
		TRY(domain_set_pattern(
			p->op, p->accounts, domain, (struct address_pattern){pattern.expression}));
	}
	return NULL;
}

/* Records the command that restores the alias's policy, if it has one. The caller is about to
 * remove the alias's last target. */
static void note_policy(const struct parting *p, const struct alias_info *alias)
{
	static const char *const writers[] = {[WRITERS_ANYONE] = "anyone",
		[WRITERS_USERS] = "users",
		[WRITERS_MEMBERS] = "members"};
	if (alias->writers != WRITERS_ANYONE || alias->forbids_send_as)
		note(p, "alias policy", alias->address, NULL, 0,
			arena_printf(&p->op->arena, " --writers %s%s", writers[alias->writers],
				alias->forbids_send_as ? " --no-send-as" : ""));
}

static struct error *end_targets(const struct parting *p, const struct alias_info *alias)
{
	size_t links = 0;
	for (size_t i = 0; i < alias->target_count; i++)
		links += is_link(p, alias->address, alias->targets[i]);
	if (!links)
		return NULL;

	const bool is_forward = slice_starts_with(alias->address, FORWARD_PREFIX);
	note(p, is_forward ? "forward set" : "alias set",
		slice_from(alias->address, is_forward ? FORWARD_PREFIX.len : 0), alias->targets,
		alias->target_count, "");
	if (links == alias->target_count)
		note_policy(p, alias);

	for (size_t i = 0; i < alias->target_count; i++) {
		bool was_last;
		struct error *err =
			is_link(p, alias->address, alias->targets[i])
				? alias_remove_target(p->op, p->accounts, alias->address,
					  target_text(alias->targets[i]), &was_last)
				: NULL;
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

static struct error *end_links(const struct parting *p)
{
	for (struct slice rest = p->all, one; domain_set_next(&rest, &one);)
		TRY(end_rewriting(p, one));

	struct list_part part = {.domains = p->all, .limit = ALIASES_PAGE};
	do {
		struct alias_info *aliases;
		size_t count;
		part.after = part.last;
		TRY(alias_list_stored(p->op, p->accounts, &part, &aliases, &count));
		for (size_t i = 0; i < count; i++)
			TRY(end_targets(p, &aliases[i]));
	} while (part.has_more);
	return NULL;
}

struct error *tenant_end_links(struct op *op, struct accounts *accounts, struct slice tenant,
	struct slice domain, struct ended_links *inout_links)
{
	struct tenant row;
	TRY(tenant_get(op, accounts, tenant, &row));
	const struct parting p = {op, accounts, domain,
		domain_set_has(row.domains, domain)
			? row.domains
			: join_texts(op, join_texts(op, row.domains, SLICE(" ")), domain),
		inout_links};
	return slice_equal(slice_trim(p.all), domain) ? NULL : end_links(&p);
}

struct error *domain_end_outside_links(struct op *op, struct accounts *accounts,
	struct slice domain, struct ended_links *inout_links)
{
	return end_links(
		&(struct parting){op, accounts, domain, domain, inout_links, .ends_outside = true});
}
