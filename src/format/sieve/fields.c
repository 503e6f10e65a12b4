/* The tests on header fields and addresses: header, address, exists, envelope and size, with the
 * tags of the index, mime and subaddress extensions. */

#include "format/mime_field.h"
#include "format/sieve/run.h"

#define FIELD_COST 2
#define PARSE_COST 10 /* steps for each byte that is parsed */

struct view_field *run_find_field(
	struct run *run, struct slice name, const struct view_field *previous)
{
	const struct view_header *header = view_header(&run->view);
	if (!previous && !run_spend(run, header->count * FIELD_COST))
		return NULL;
	return view_find(header, name, previous);
}

/* Counts the fields in *position, and visits those that the walk's index selects. */
static bool walk_name(const struct field_walk *walk, const struct view_header *header,
	const struct string *string, uint64_t *position)
{
	struct slice name = run_expand(walk->run, walk->names, string);
	uint32_t hash = string->pieces ? view_name_hash(name) : string->name_hash;
	if (!run_spend(walk->run, header->count * FIELD_COST))
		return true;
	for (struct view_field *field = NULL;
		(field = view_find_hashed(header, name, hash, field));) {
		++*position;
		if (!run_spend(walk->run, name.len) ||
			((!walk->index || walk->index == *position) &&
				walk->visit(walk->matcher, field)))
			return true;
	}
	return false;
}

static bool walk_parts(const struct field_walk *walk, const struct string *name, uint64_t *position)
{
	struct run *run = walk->run;
	if (!node_has(walk->node, TAG_MIME))
		return walk_name(walk, view_header(&run->view), name, position);
	struct view_part *parts;
	view_parts(&run->view, &parts);
	struct view_part *part = run->script.part ? run->script.part : parts;
	const struct view_part *end =
		node_has(walk->node, TAG_ANYCHILD) ? parts + part->end : part + 1;
	for (; part < end; part++)
		if (walk_name(walk, view_part_header(&run->view, part), name, position))
			return true;
	return false;
}

static bool walk_names(const struct field_walk *walk, uint64_t *position)
{
	for (const struct string *name = walk->names->strings; name; name = name->next)
		if (walk_parts(walk, name, position))
			return true;
	return false;
}

bool fields_walk(struct field_walk walk)
{
	uint64_t position = 0;
	if (node_has(walk.node, TAG_LAST)) {
		struct field_walk counting = walk;
		counting.index = UINT64_MAX;
		uint64_t count = 0;
		if (walk_names(&counting, &count) || walk.index > count)
			return false;
		walk.index = count + 1 - walk.index;
	}
	return walk_names(&walk, &position);
}

static bool match_fields(struct run *run, const struct node *node,
	bool (*visit)(struct matcher *, struct view_field *))
{
	struct matcher matcher = matcher_begin(run, node);
	fields_walk((struct field_walk){
		run, node, node->at[0], visit, &matcher, node_number(node, TAG_INDEX, 0)});
	return matcher_end(&matcher);
}

static bool offer_text(struct matcher *matcher, struct view_field *field)
{
	return matcher_offer(matcher, view_text(&matcher->run->view, field));
}

static bool offer_parameters(struct matcher *matcher, struct view_field *field)
{
	struct run *run = matcher->run;
	const struct argument *names = node_value(matcher->node, TAG_PARAM);
	const struct mime_parameter *parameters = mime_parameters(&run->scratch, field->value);
	for (const struct string *name = names->strings; name; name = name->next) {
		struct arena_mark mark = arena_mark(&run->scratch);
		struct slice value =
			view_parameter(&run->scratch, parameters, run_expand(run, names, name));
		if (!run_spend(run, PARSE_COST * field->value.len) ||
			(value.ptr && matcher_offer(matcher, value)))
			return true;
		arena_release(&run->scratch, mark);
	}
	return false;
}

/* RFC 5703 4.1: a disposition has a type but no subtype, and other fields have neither. */
static struct slice type_of(
	struct arena *arena, const struct node *node, const struct view_field *field)
{
	struct slice rest = field->value;
	struct slice type = mime_token(&rest);
	if (slice_equal_nocase(field->name, SLICE("Content-Disposition")))
		return node_has(node, TAG_SUBTYPE) ? SLICE("") : type;
	rest = slice_trim(rest);
	if (!slice_equal_nocase(field->name, SLICE("Content-Type")) ||
		!slice_starts_with(rest, SLICE("/")))
		return SLICE("");
	rest = slice_from(rest, 1);
	struct slice subtype = mime_token(&rest);
	if (!node_has(node, TAG_CONTENTTYPE))
		return node_has(node, TAG_TYPE) ? type : subtype;
	return slice_printf(arena, SLICE_FMT "/" SLICE_FMT, SLICE_ARG(type), SLICE_ARG(subtype));
}

static bool offer_mime_option(struct matcher *matcher, struct view_field *field)
{
	struct run *run = matcher->run;
	if (!run_spend(run, PARSE_COST * (field->value.len + PARSE_COST)))
		return true;
	struct arena_mark mark = arena_mark(&run->scratch);
	bool is_done =
		node_has(matcher->node, TAG_PARAM)
			? offer_parameters(matcher, field)
			: matcher_offer(matcher, type_of(&run->scratch, matcher->node, field));
	arena_release(&run->scratch, mark);
	return is_done;
}

bool test_header(struct run *run, const struct node *node)
{
	bool has_option = node->tags & (BIT(TAG_TYPE) | BIT(TAG_SUBTYPE) | BIT(TAG_CONTENTTYPE) |
					       BIT(TAG_PARAM));
	return match_fields(run, node, has_option ? offer_mime_option : offer_text);
}

static bool offer_address(struct matcher *matcher, const struct view_address *address)
{
	const struct node *node = matcher->node;
	bool wants_part = node->tags &
			  (BIT(TAG_LOCALPART) | BIT(TAG_DOMAIN) | BIT(TAG_USER) | BIT(TAG_DETAIL));
	if (!wants_part || node_has(node, TAG_COUNT))
		return matcher_offer(matcher, address->all);
	if (!run_spend(matcher->run, FIELD_COST + address->local.len))
		return true;
	if (!address->domain.len)
		return false;
	if (node_has(node, TAG_DOMAIN))
		return matcher_offer(matcher, address->domain);
	if (node_has(node, TAG_LOCALPART))
		return matcher_offer(matcher, address->local);
	size_t plus = slice_find_char(address->local, '+');
	if (node_has(node, TAG_USER))
		return matcher_offer(matcher, slice_range(address->local, 0, plus));
	return plus < address->local.len &&
	       matcher_offer(matcher, slice_from(address->local, plus + 1));
}

static bool offer_addresses(struct matcher *matcher, struct view_field *field)
{
	const struct view_address *addresses;
	size_t count = view_addresses(&matcher->run->view, field, &addresses);
	for (size_t i = 0; i < count; i++)
		if (offer_address(matcher, &addresses[i]))
			return true;
	/* Like Dovecot, let :all see the text of a field without any address, such as an empty
	 * group. */
	if (count || node_has(matcher->node, TAG_COUNT))
		return false;
	struct view_address whole = {.all = view_text(&matcher->run->view, field)};
	return offer_address(matcher, &whole);
}

bool test_address(struct run *run, const struct node *node)
{
	return match_fields(run, node, offer_addresses);
}

static bool stop_walk(struct matcher *matcher, struct view_field *field)
{
	return true;
}

bool test_exists(struct run *run, const struct node *node)
{
	const struct field_walk walk = {run, node, node->at[0], stop_walk};
	uint64_t position = 0;
	for (const struct string *name = node->at[0]->strings; name && !run->has_failed;
		name = name->next)
		if (!walk_parts(&walk, name, &position))
			return false;
	return true;
}

bool test_envelope(struct run *run, const struct node *node)
{
	struct matcher matcher = matcher_begin(run, node);
	bool is_done = false;
	for (const struct string *name = node->at[0]->strings; name && !is_done;
		name = name->next) {
		struct slice part = run_expand(run, node->at[0], name);
		struct slice text = slice_equal_nocase(part, SLICE("from")) ? run->input->sender
				    : slice_equal_nocase(part, SLICE("to")) ? run->input->recipient
									    : run->input->user;
		struct view_address address = view_envelope_address(&run->scratch, text);
		/* The null sender is "" for every address part, but counts as no address. */
		if (text.len)
			is_done = offer_address(&matcher, &address);
		else if (!node_has(node, TAG_COUNT))
			is_done = matcher_offer(&matcher, text);
	}
	return matcher_end(&matcher);
}

bool test_size(struct run *run, const struct node *node)
{
	uint64_t limit = node->at[0]->number;
	return node_has(node, TAG_OVER) ? run->outcome.size > limit : run->outcome.size < limit;
}
