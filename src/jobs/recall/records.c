#include "jobs/recall/records.h"

#include "storage/engine/rows.h"

#define WRITE_BATCH 100

/* ---- Searches ---- */

/* Does the text begin with letters and a colon? */
static bool has_prefix(struct slice folded)
{
	size_t at = 0;
	while (at < folded.len &&
		((AT(folded, at) >= 'a' && AT(folded, at) <= 'z') || AT(folded, at) == '-'))
		at++;
	return at && at < folded.len && AT(folded, at) == ':';
}

/* Does the term use an operator of other search tools, such as AND or a wildcard? This search would
 * match it as literal text. */
static bool has_operator(struct slice text, const struct vault_term *term)
{
	const bool is_address = term->field == VAULT_FROM || term->field == VAULT_TO;
	return slice_equal(text, SLICE("AND")) || slice_equal(text, SLICE("OR")) ||
	       slice_equal(text, SLICE("NOT")) ||
	       (is_address && slice_find_char(term->folded, '*') < term->folded.len) ||
	       (term->field == VAULT_DATE &&
		       (AT(term->folded, 0) == '<' || AT(term->folded, 0) == '>'));
}

static bool has_second_prefix(struct arena *arena, struct slice folded, char separator)
{
	struct slice rest = slice_from(folded, slice_find_char(folded, separator));
	for (struct slice word; slice_split(&rest, separator, &word);)
		if (vault_term_parse(arena, word).field != VAULT_ANYWHERE)
			return true;
	return false;
}

/* A mistyped term is refused, because it would find nothing, which would look like a real
 * result. */
static struct error *parse_term(struct op *op, struct slice text, struct vault_term *ret_term)
{
	*ret_term = vault_term_parse(&op->arena, slice_trim(text));
	ret_term->folded = slice_trim(ret_term->folded);
	/* A term without words, as from an unset variable, would match all mail. */
	if (!ret_term->folded.len)
		return op_fail(op, ERR_INVALID, "a search term is empty");
	if (ret_term->field == VAULT_ANYWHERE && has_prefix(ret_term->folded))
		return op_fail(op, ERR_INVALID,
			"the term \"" SLICE_FMT
			"\" has an unknown prefix; begin it with from:, to:, "
			"subject:, date: or text:",
			SLICE_ARG(text));

	if (has_operator(text, ret_term))
		return op_fail(op, ERR_INVALID,
			"the term \"" SLICE_FMT
			"\" has an operator or a wildcard; a term is a part of "
			"the text, and all terms must match",
			SLICE_ARG(text));
	if (has_second_prefix(&op->arena, ret_term->folded, ' ') ||
		has_second_prefix(&op->arena, ret_term->folded, ','))
		return op_fail(op, ERR_INVALID,
			"the term \"" SLICE_FMT "\" has a second prefix; give each term separately",
			SLICE_ARG(text));
	return NULL;
}

struct error *search_record_parse_terms(struct op *op, struct search_record *search)
{
	struct slice rest = search->row.terms, text;
	search->terms = NULL;
	search->term_count = 0;
	while (slice_split(&rest, '\n', &text)) {
		struct vault_term term;
		TRY(parse_term(op, text, &term));
		if (search->term_count == SEARCH_TERMS_MAX)
			return op_fail(op, ERR_INVALID, "more than %d terms", SEARCH_TERMS_MAX);
		*ARENA_PUSH(&op->arena, search->terms, search->term_count) = term;
	}
	return search->term_count ? NULL : op_fail(op, ERR_INVALID, "a search requires a term");
}

static struct slice searches_partition(struct op *op)
{
	return key_id(&op->arena, (struct uuid){0});
}

static struct error *decode_key(struct op *op, struct slice key, struct uuid *ret_id)
{
	return uuid_from_slice(slice_from(key, 1), ret_id)
		       ? NULL
		       : op_fail(op, ERR_CORRUPT, "a row of a search has an invalid key");
}

struct error *search_record_put(
	struct op *op, struct engine *engine, const struct search_record *search)
{
	return rows_put(engine, op, &mail_search_table, searches_partition(op),
		key_id_row(&op->arena, MAIL_SEARCH_HEAD, search->id), &mail_search_row,
		&search->row, rows_version_above(search->version));
}

struct error *search_record_get(
	struct op *op, struct engine *engine, struct uuid id, struct search_record *ret_search)
{
	struct engine_row row;
	bool found;
	TRY(engine_get(engine, op, &mail_search_table, searches_partition(op),
		key_id_row(&op->arena, MAIL_SEARCH_HEAD, id), READ_NORMAL, &found, &row));
	if (!found)
		return op_fail(op, ERR_NOT_FOUND, "no such search; searches are kept for %d days",
			MAIL_SEARCH_DAYS);
	*ret_search = (struct search_record){.id = id, .version = row.version};
	TRY(row_decode(op, &mail_search_row, row.value, &ret_search->row));
	return search_record_parse_terms(op, ret_search);
}

struct error *search_record_list(struct op *op, struct engine *engine, size_t limit,
	struct search_record **ret_searches, size_t *ret_count)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &mail_search_table, searches_partition(op),
		key_id_row(&op->arena, MAIL_SEARCH_HEAD, (struct uuid){0}), SLICE_NONE, limit, true,
		READ_NORMAL, &rows));
	struct search_record *searches =
		ARENA_ARRAY(&op->arena, struct search_record, rows.count + 1);
	for (size_t i = 0; i < rows.count; i++) {
		searches[i] = (struct search_record){.version = rows.rows[i].version};
		TRY(decode_key(op, rows.rows[i].key, &searches[i].id));
		TRY(row_decode(op, &mail_search_row, rows.rows[i].value, &searches[i].row));
	}
	*ret_searches = searches;
	*ret_count = rows.count;
	return NULL;
}

/* ---- Hits ---- */

struct error *search_hits_put(struct op *op, struct engine *engine, struct uuid search,
	struct search_hit *hits, size_t count, enum engine_durability durability)
{
	struct arena *arena = &op->arena;
	for (size_t from = 0; from < count; from += WRITE_BATCH) {
		struct mutations rows = {.arena = arena};
		for (size_t i = from; i < MIN_OF(from + WRITE_BATCH, count); i++) {
			hits[i].version = rows_version_above(hits[i].version);
			mutations_put(&rows, &mail_search_table, key_id(arena, search),
				key_id_row(arena, MAIL_SEARCH_HIT, hits[i].id),
				row_encode_in(arena, &mail_search_hit_row, &hits[i].row),
				hits[i].version);
		}
		TRY(engine_write(engine, op, rows.items, rows.count, durability));
	}
	return NULL;
}

static struct error *decode_hit(struct op *op, const struct engine_row *row, struct search_hit *hit)
{
	hit->version = row->version;
	TRY(row_decode(op, &mail_search_hit_row, row->value, &hit->row));
	return hit->row.state <= HIT_PUT_BACK
		       ? NULL
		       : op_fail(op, ERR_CORRUPT, "a hit of a search has an unknown state");
}

struct error *search_hit_get(struct op *op, struct engine *engine, struct uuid search,
	struct uuid id, struct search_hit *ret_hit)
{
	struct engine_row row;
	bool found;
	TRY(engine_get(engine, op, &mail_search_table, uuid_as_slice(&search),
		key_id_row(&op->arena, MAIL_SEARCH_HIT, id), READ_NORMAL, &found, &row));
	ret_hit->id = id;
	return found ? decode_hit(op, &row, ret_hit)
		     : op_fail(op, ERR_NOT_FOUND, "the search has no such hit");
}

struct error *search_hits_list(struct op *op, struct engine *engine, struct uuid search,
	struct uuid after, size_t limit, struct search_hit **ret_hits, size_t *ret_count)
{
	struct engine_rows rows;
	size_t count = 0;
	TRY(engine_scan(engine, op, &mail_search_table, uuid_as_slice(&search),
		key_id_row(&op->arena, MAIL_SEARCH_HIT, after), SLICE_NONE, limit + 1, false,
		READ_NORMAL, &rows));
	struct search_hit *hits = ARENA_ARRAY(&op->arena, struct search_hit, rows.count + 1);
	for (size_t i = 0; i < rows.count && count < limit; i++) {
		TRY(decode_key(op, rows.rows[i].key, &hits[count].id));
		if (!uuid_equal(hits[count].id, after))
			TRY(decode_hit(op, &rows.rows[i], &hits[count++]));
	}
	*ret_hits = hits;
	*ret_count = count;
	return NULL;
}
