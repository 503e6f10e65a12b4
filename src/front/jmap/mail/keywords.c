/* Converts between JMAP keywords and stored flags. */

#include "front/jmap/mail/keywords.h"

static const struct jmap_keyword known[] = {
	{FLAG_SEEN, SLICE_INIT("$seen")},
	{FLAG_ANSWERED, SLICE_INIT("$answered")},
	{FLAG_FLAGGED, SLICE_INIT("$flagged")},
	{FLAG_DRAFT, SLICE_INIT("$draft")},
	/* Some IMAP clients recognise the following keywords only in their registered spelling. */
	{0, SLICE_INIT("$Forwarded")},
	{0, SLICE_INIT("$Junk")},
	{0, SLICE_INIT("$NotJunk")},
	{0, SLICE_INIT("$Phishing")},
	{0, SLICE_INIT("$MDNSent")},
	{0, SLICE_INIT("$Important")},
};

static struct jmap_keyword keyword_named(struct slice text)
{
	for (size_t i = 0; i < ARRAY_SIZE(known); i++)
		if (slice_equal_nocase(text, known[i].name))
			return known[i];
	return (struct jmap_keyword){0, text};
}

bool jmap_keyword_parse(struct slice text, struct jmap_keyword *ret_keyword)
{
	*ret_keyword = keyword_named(text);
	return keyword_is_valid(text);
}

bool jmap_has_keyword(const struct catalog_message *message, struct jmap_keyword keyword)
{
	if (keyword.flag)
		return catalog_flags(message) & keyword.flag;
	FOR_VISIBLE_COPIES (copy, message) {
		int slot = copy->keywords ? keyword_names_find(&copy->folder->slots, keyword.name)
					  : -1;
		if (slot >= 0 && keyword_set_has(copy->keywords, (unsigned)slot))
			return true;
	}
	return false;
}

static void put_lower_case(json_t *set, struct slice name)
{
	char lower[KEYWORD_LENGTH_MAX + 1] = {0};
	for (size_t i = 0; i < MIN_OF(name.len, KEYWORD_LENGTH_MAX); i++)
		lower[i] = ascii_lower(AT(name, i));
	jmap_put(set, lower, json_true());
}

/* An IMAP keyword that is spelt like a system flag's JMAP name is left out. */
static void add_keywords(json_t *set, const struct catalog_copy *copy)
{
	const struct keyword_names *slots = &copy->folder->slots;
	struct jmap_keyword keyword;
	for (size_t i = 0; i < ARRAY_SIZE(known); i++)
		if (copy->flags & known[i].flag)
			jmap_put(set, known[i].name.ptr, json_true());
	for (unsigned slot = 0; copy->keywords && slot < slots->count; slot++)
		if (keyword_set_has(copy->keywords, slot) &&
			jmap_keyword_parse(slots->names[slot], &keyword) && !keyword.flag)
			put_lower_case(set, keyword.name);
}

json_t *jmap_keywords_of_copy(const struct catalog_copy *copy)
{
	json_t *set = json_object();
	add_keywords(set, copy);
	return set;
}

json_t *jmap_keywords_of(const struct catalog_message *message)
{
	json_t *set = json_object();
	FOR_VISIBLE_COPIES (copy, message)
		add_keywords(set, copy);
	return set;
}

struct error *jmap_keywords_read(struct jmap_call *call, json_t *given, json_t **ret_set)
{
	const char *name;
	json_t *value;
	*ret_set = jmap_keep(call, json_object());
	if (given && !json_is_object(given))
		return jmap_fail_property(call, "keywords", "keywords must be an object");
	if (json_object_size(given) > KEYWORDS_MAX)
		return jmap_fail(call, "tooManyKeywords", "An Email can have at most %d keywords",
			KEYWORDS_MAX);
	json_object_foreach (given, name, value) {
		if (!json_is_true(value))
			return jmap_fail_property(
				call, "keywords", "A keyword's value must be true");
		if (!keyword_is_valid(slice_from_cstr(name)))
			return jmap_fail_property(call, "keywords", "Invalid keyword: %s", name);
		put_lower_case(*ret_set, slice_from_cstr(name));
	}
	return NULL;
}

struct flag_change jmap_keywords_to_flags(struct arena *arena, json_t *set, enum flag_mode mode)
{
	struct slice *names = ARENA_ARRAY(arena, struct slice, json_object_size(set) + 1);
	struct flag_change change = {.mode = mode, .keywords = names};
	const char *name;
	json_t *value;
	json_object_foreach (set, name, value) {
		const struct jmap_keyword keyword = keyword_named(slice_from_cstr(name));
		change.flags |= keyword.flag;
		if (!keyword.flag)
			names[change.keyword_count++] = arena_dup(arena, keyword.name);
	}
	return change;
}
