/* A conversion must not drop any of James's configuration silently. So reading an element marks it
 * as used, and whatever is left unmarked becomes a finding. Settings, files and findings are only
 * collected here, in the operation's arena. The configuration is untrusted input: its text is
 * escaped before it goes into YAML or a finding, and the total size of the text is limited. */

#include "programs/holdfastctl/james/draft.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "base/config/config.h"
#include "base/escape.h"
#include "net/networks.h"

char *draft_text(struct draft *d, const char *format, ...)
{
	if (d->spent > DRAFT_TEXT_MAX)
		return arena_alloc(&d->op->arena, 1);
	va_list args;
	va_start(args, format);
	char *text = arena_vprintf(&d->op->arena, format, args);
	va_end(args);
	d->spent += strlen(text) + 16;
	return text;
}

static const char *escaped(struct draft *d, const char *text, const char *quoted)
{
	struct buf out = buf_heap();
	escape_text(&out, slice_from_cstr(text), quoted);
	text = out.len ? draft_text(d, SLICE_FMT, SLICE_ARG(buf_as_slice(&out))) : "";
	buf_done(&out);
	return text;
}

const char *draft_quote(struct draft *d, const char *text)
{
	return draft_text(d, "\"%s\"", escaped(d, text, "\"\\"));
}

const char *draft_name(struct draft *d, const char *text, int max)
{
	char *name = draft_text(d, "%.*s", max, text);
	for (char *c = name; *c; c++)
		*c = (char)(ascii_is_alpha(*c) || ascii_is_digit(*c) || *c == '_' ? ascii_lower(*c)
										  : '-');
	return name;
}

void draft_note(
	struct draft *d, enum finding_kind kind, const struct element *at, const char *format, ...)
{
	if (d->is_trial || d->spent > DRAFT_TEXT_MAX)
		return;
	va_list args;
	va_start(args, format);
	const char *text = escaped(d, arena_vprintf(&d->op->arena, format, args), "");
	va_end(args);
	const char *where =
		escaped(d, at->line ? draft_text(d, "%s:%lu", at->file, at->line) : at->file, "");
	for (size_t i = 0; i < d->finding_count; i++)
		if (!strcmp(d->findings[i].where, where) && !strcmp(d->findings[i].text, text))
			return;
	*ARENA_PUSH(&d->op->arena, d->findings, d->finding_count) =
		(struct finding){kind, where, text};
}

/* ---- Settings and files ---- */

static struct draft_entry *find(struct draft_entry *entries, size_t count, const char *name)
{
	for (size_t i = 0; i < count; i++)
		if (strcmp(entries[i].name, name) == 0)
			return &entries[i];
	return NULL;
}

const char *draft_get(const struct draft *d, const char *setting)
{
	const struct draft_entry *entry = find(d->settings, d->setting_count, setting);
	return entry ? entry->value : NULL;
}

void draft_set(struct draft *d, const struct element *at, const char *setting, const char *value)
{
	const char *old = draft_get(d, setting);
	if (!value || d->is_trial)
		return;
	if (!old)
		*ARENA_PUSH(&d->op->arena, d->settings, d->setting_count) =
			(struct draft_entry){setting, value};
	else if (strcmp(old, value) != 0)
		draft_note(d, FINDING_UNTRANSLATED, at,
			"%s is one setting for the whole server, and keeps the first value",
			setting);
}

void draft_append(struct draft *d, const char *setting, const char *item)
{
	struct draft_entry *entry = find(d->settings, d->setting_count, setting);
	if (entry)
		entry->value = draft_text(d, "%s, %s", entry->value, item);
	else
		*ARENA_PUSH(&d->op->arena, d->settings, d->setting_count) =
			(struct draft_entry){setting, item};
}

const char *draft_file(struct draft *d, const char *name, const char *content)
{
	const struct draft_entry *old = find(d->files, d->file_count, name);
	if (old && strcmp(old->value, content) != 0)
		return NULL;
	if (!old && !d->is_trial)
		*ARENA_PUSH(&d->op->arena, d->files, d->file_count) =
			(struct draft_entry){name, content};
	return draft_text(d, "%s/%s", d->folder, name);
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(((const struct draft_entry *)a)->name, ((const struct draft_entry *)b)->name);
}

void draft_finish(struct draft *d)
{
	struct buf out = buf_in(&d->op->arena);
	struct slice section = SLICE_NONE;
	buf_printf(&out, "# A draft from James's configuration. It has no settings of the stores.\n"
			 "user: holdfast\n");
	qsort(d->settings, d->setting_count, sizeof(*d->settings), compare_names);
	for (size_t i = 0; i < d->setting_count; i++) {
		const char *name = d->settings[i].name;
		const struct slice its = slice_of(name, strcspn(name, "."));
		if (!slice_equal(its, section))
			buf_printf(&out, "\n" SLICE_FMT ":\n", SLICE_ARG(its));
		section = its;
		buf_printf(&out, "  %s: %s\n", name + its.len + 1,
			draft_quote(d, d->settings[i].value));
	}
	draft_file(d, "holdfast.conf", arena_cstr(&d->op->arena, buf_as_slice(&out)));
}

/* ---- James's values ---- */

/* Replaces each ${env:NAME} and ${env:NAME:-DEFAULT}. James has other lookups, such as sys. */
static const char *interpolate(struct draft *d, const struct element *element)
{
	const char *done = "", *rest = element->text;
	for (int count = 0; strstr(rest, "${"); count++) {
		const char *start = strstr(rest, "${"), *end = strchr(start, '}'), *value = NULL;
		const bool is_variable = end && strncmp(start, "${env:", 6) == 0 &&
					 (start == rest || start[-1] != '$') && count < 32;
		if (is_variable && d->uses_environment) {
			char *name = draft_text(d, "%.*s", (int)(end - start - 6), start + 6);
			char *otherwise = strstr(name, ":-");
			if (otherwise)
				*otherwise = '\0';
			value = getenv(name);
			if (!value && otherwise)
				value = otherwise + 2;
		}
		if (!value || strstr(value, "${")) {
			draft_note(d, FINDING_UNTRANSLATED, element, "%s has a ${variable}: %s",
				element->name,
				is_variable ? "set it as for James, and use --environment"
					    : "write its value instead");
			return NULL;
		}
		done = draft_text(d, "%s%.*s%s", done, (int)(start - rest), rest, value);
		rest = end + 1;
	}
	return *done ? draft_text(d, "%s%s", done, rest) : rest;
}

const char *take(struct draft *d, struct element *parent, const char *name, const char *fallback)
{
	struct element *child = element_child(parent, name);
	if (!child)
		return fallback;
	parent->is_used = child->is_used = true;
	const char *text = interpolate(d, child);
	d->unreadable += !text;
	return text ? text : fallback;
}

bool take_flag(struct draft *d, struct element *parent, const char *name, bool fallback)
{
	const char *text = take(d, parent, name, fallback ? "true" : "false");
	if (strcasecmp(text, "true") != 0 && strcasecmp(text, "false") != 0) {
		draft_note(d, FINDING_UNTRANSLATED, element_child(parent, name),
			"%s is neither true nor false", name);
		d->unreadable++;
	}
	return strcasecmp(text, "true") == 0;
}

void mark_used(struct element *element)
{
	element->is_used = true;
	for (struct element *child = element->children; child; child = child->next)
		mark_used(child);
}

void take_all(struct element *parent, const char *names)
{
	if (!parent)
		return;
	parent->is_used = true;
	for (struct element *child = parent->children; child; child = child->next)
		if (is_one_of(child->name, names))
			mark_used(child);
}

void report_as_not_copied(struct draft *d, struct element *parent, const char *names)
{
	const char *present = NULL;
	for (const char *rest = names, *name; (name = next_word(d, &rest, " "));)
		if (element_child(parent, name))
			present = present ? draft_text(d, "%s, %s", present, name) : name;
	take_all(parent, names);
	if (present)
		draft_note(d, FINDING_DIFFERS, parent, "Holdfast keeps its own defaults for %s",
			present);
}

const struct element *first_unused(const struct element *parent)
{
	const struct element *child = parent->children;
	while (child && child->is_used)
		child = child->next;
	return child;
}

void note_unused(struct draft *d, const struct element *parent)
{
	for (const struct element *child = parent->children; child; child = child->next) {
		if (child->is_used)
			note_unused(d, child);
		else
			draft_note(d, FINDING_UNTRANSLATED, child, "%s in %s is not translated",
				child->name, parent->name);
	}
}

const char *next_word(struct draft *d, const char **rest, const char *separators)
{
	const char *word = *rest + strspn(*rest, separators);
	const size_t len = strcspn(word, separators);
	*rest = word + len;
	return len ? draft_text(d, SLICE_FMT, SLICE_ARG(slice_trim(slice_of(word, len)))) : NULL;
}

bool is_one_of(const char *word, const char *words)
{
	struct slice rest = slice_from_cstr(words), one;
	while (slice_split(&rest, ' ', &one))
		if (slice_equal(one, slice_from_cstr(word)))
			return true;
	return false;
}

/* Converts James's notations 192.0.2.* and 192.0.2.0/255.255.255.0 to CIDR. Anything else is
 * returned unchanged. */
static const char *james_network(struct draft *d, const char *word)
{
	const char *slash = strchr(word, '/'), *star = strstr(word, ".*");
	struct in_addr mask;
	if (slash && inet_pton(AF_INET, slash + 1, &mask) == 1) {
		const uint32_t hosts = ~ntohl(mask.s_addr);
		return hosts & (hosts + 1) ? word
					   : draft_text(d, "%.*s/%d", (int)(slash - word), word,
						     32 - __builtin_popcount(hosts));
	}
	if (!star || star[2])
		return word;
	int bytes = 1;
	for (const char *c = word; c < star; c++)
		bytes += *c == '.';
	return bytes > 3 ? word
			 : draft_text(d, "%.*s%.*s/%d", (int)(star - word), word, 2 * (4 - bytes),
				   ".0.0.0", 8 * bytes);
}

const char *james_networks(struct draft *d, const char *list)
{
	struct buf out = buf_in(&d->op->arena);
	for (const char *word; (word = next_word(d, &list, ", \t\n"));)
		buf_printf(&out, "%s%s", out.len ? ", " : "", james_network(d, word));
	if (networks_check(d->op, buf_as_slice(&out)))
		return NULL;
	return arena_cstr(&d->op->arena, buf_as_slice(&out));
}

const char *james_class(const char *name)
{
	return strncmp(name, "org.apache.james.", 17) == 0 ? strrchr(name, '.') + 1 : name;
}
