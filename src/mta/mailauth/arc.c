#include "mta/mailauth/arc.h"

#include "base/lexer.h"
#include "mta/mailauth/results_parse.h"
#include "mta/mailauth/signature.h"

#define ARC_SETS_MAX 50

/* The fields of an ARC set, in the order in which a seal signs them. */
enum arc_field { ARC_RESULTS, ARC_SIGNATURE, ARC_SEAL, ARC_FIELD_COUNT };

static const struct slice field_names[ARC_FIELD_COUNT] = {SLICE_INIT("ARC-Authentication-Results"),
	SLICE_INIT("ARC-Message-Signature"), SLICE_INIT("ARC-Seal")};

struct chain {
	const struct header_field *sets[ARC_SETS_MAX][ARC_FIELD_COUNT];
	size_t count;
};

/* Returns the field's instance number, or 0 if it has no valid one. */
static uint32_t instance_of(enum arc_field kind, struct slice value)
{
	struct slice digits = SLICE_NONE;
	struct tag_list tags;
	if (kind == ARC_RESULTS) {
		lex_skip_cfws(&value);
		bool has_name = lex_take_char(&value, 'i');
		lex_skip_cfws(&value);
		if (!has_name || !lex_take_char(&value, '='))
			return 0;
		lex_skip_cfws(&value);
		digits = lex_take_while(&value, ascii_is_digit);
	} else if (tags_parse(value, &tags)) {
		digits = tags_value(&tags, "i");
	}
	uint32_t instance;
	return slice_parse_u32(digits, &instance) && instance <= ARC_SETS_MAX ? instance : 0;
}

/* Collects the message's ARC sets. Returns NULL, or a text that says what is wrong. */
static const char *collect(const struct split_message *message, struct chain *chain)
{
	for (size_t i = 0; i < message->field_count; i++) {
		const struct header_field *field = &message->fields[i];
		for (enum arc_field kind = ARC_RESULTS; kind < ARC_FIELD_COUNT; kind++) {
			if (!slice_equal_nocase(field->name, field_names[kind]))
				continue;
			uint32_t instance = instance_of(kind, field->value);
			if (!instance)
				return "a field has no valid instance";
			if (chain->sets[instance - 1][kind])
				return "a set has a duplicate field";
			chain->sets[instance - 1][kind] = field;
			chain->count = MAX_OF(chain->count, instance);
		}
	}
	for (size_t i = 0; i < chain->count; i++)
		for (size_t kind = 0; kind < ARC_FIELD_COUNT; kind++)
			if (!chain->sets[i][kind])
				return "a set is incomplete";
	return NULL;
}

static const char *parse_seal(
	struct op *op, const struct chain *chain, size_t index, struct signature *ret_seal)
{
	const char *fault = signature_parse(op, chain->sets[index][ARC_SEAL], ret_seal);
	if (fault)
		return fault;
	if (tags_find(&ret_seal->tags, "h"))
		return "a seal has an h tag";
	if (!slice_equal_nocase(
		    tags_value(&ret_seal->tags, "cv"), index ? SLICE("pass") : SLICE("none")))
		return "a sealer did not report a valid chain";
	return NULL;
}

static struct signature_result verify_seal(struct op *op, struct resolver *resolver,
	const struct chain *chain, size_t index, const struct signature *seal)
{
	struct buf input = buf_heap();
	for (size_t i = 0; i <= index; i++) {
		for (size_t kind = 0; kind < (i < index ? ARC_FIELD_COUNT : ARC_SEAL); kind++) {
			canonical_field(&input, CANON_RELAXED, chain->sets[i][kind]->raw);
			buf_append(&input, SLICE("\r\n"));
		}
	}
	struct signature_result result =
		signature_verify_input(op, resolver, seal, CANON_RELAXED, &input);
	buf_done(&input);
	return result;
}

static struct signature_result verify_chain(struct op *op, struct resolver *resolver,
	struct split_message *message, const struct chain *chain, struct arc_set *sets)
{
	struct signature *seals = ARENA_ARRAY(&op->arena, struct signature, chain->count);
	struct signature newest;
	const char *fault =
		signature_parse(op, chain->sets[chain->count - 1][ARC_SIGNATURE], &newest);
	for (size_t i = 0; i < chain->count && !fault; i++) {
		fault = parse_seal(op, chain, i, &seals[i]);
		sets[i] = (struct arc_set){seals[i].domain, chain->sets[i][ARC_RESULTS]->value};
	}
	if (!fault && list_count(tags_value(&newest.tags, "h"), ':', field_names[ARC_SEAL]))
		fault = "the message signature covers a seal";
	if (fault)
		return (struct signature_result){AUTH_FAIL, fault};
	struct signature_result result = signature_verify_message(op, resolver, &newest, message);
	for (size_t i = chain->count; result.result == AUTH_PASS && i--;)
		result = verify_seal(op, resolver, chain, i, &seals[i]);
	return result;
}

struct arc_result arc_verify(
	struct op *op, struct resolver *resolver, struct split_message *message)
{
	struct chain chain = {0};
	const char *fault = collect(message, &chain);
	if (fault || !chain.count)
		return (struct arc_result){
			.result = fault ? AUTH_FAIL : AUTH_NONE, .reason = fault};
	struct arc_set *sets = ARENA_ARRAY(&op->arena, struct arc_set, chain.count);
	struct signature_result checked = verify_chain(op, resolver, message, &chain, sets);
	/* ARC has no temporary result (RFC 8617 5.2.1). */
	struct arc_result arc = {.result = checked.result == AUTH_PASS ? AUTH_PASS : AUTH_FAIL,
		.is_dns_failure = checked.result == AUTH_TEMPERROR,
		.reason = checked.reason};
	if (arc.result == AUTH_PASS || arc.is_dns_failure) {
		arc.sets = sets;
		arc.set_count = chain.count;
	}
	return arc;
}

bool arc_vouches_for(
	struct op *op, const struct arc_result *arc, struct slice trusted, struct slice domain)
{
	/* A later sealer that is not trusted could have replaced the content. */
	for (size_t i = arc->set_count; i-- && list_count(trusted, ',', arc->sets[i].sealer);)
		if (results_show_pass(op, arc->sets[i].results, domain))
			return true;
	return false;
}
