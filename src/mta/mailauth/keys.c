/* Stores the DKIM keys of our domains. A domain's partition has a head row and one row for each
 * key. Every change reads the whole set, edits it, and writes it with one compare-and-set on that
 * partition, and starts again after a conflict. Keys that an earlier domain of the same name has
 * left behind are ignored, and the next write deletes them. */

#include "base/clock.h"
#include "base/random.h"
#include "base/time_text.h"
#include "format/text/encoding.h"
#include "mta/mailauth/signer_private.h"
#include "storage/schema/directory.h"
#include "storage/schema/feature_level.h"

#define ATTEMPTS 16
/* Resolvers cache the absence of a record for at most this long (RFC 2308 5). */
#define PUBLISHED_FOR_US (86400 * US_PER_S)
#define LABEL_MAX 63
#define DNS_NAME_MAX 253
/* The state of a domain that is not removed. */
#define DOMAIN_LIVE 0

/* A domain's partition as it was read, and the changes to write. */
struct key_set {
	struct slice domain;
	bool is_local;
	uint64_t domain_created_us;
	struct slice expected;
	struct dkim_key_set head;
	struct dkim_key_info keys[DKIM_KEYS_MAX]; /* with their private keys */
	size_t count;
	struct mutations changes;
};

static struct error *read_domain(
	struct op *op, struct engine *engine, enum read_level level, struct key_set *set)
{
	struct engine_row row;
	struct domain domain;
	bool found;
	TRY(engine_get(engine, op, &domain_table, set->domain, SLICE_NONE, level, &found, &row));
	if (!found)
		return NULL;
	TRY(row_decode(op, &domain_row, row.value, &domain));
	set->is_local = domain.state == DOMAIN_LIVE;
	set->domain_created_us = domain.created_us;
	return NULL;
}

/* The keys of an earlier domain of this name are left out, and the next write deletes them. The
 * domain is read last, so that it is never older than a key. */
static struct error *read_set(struct op *op, struct engine *engine, struct slice domain,
	enum read_level level, struct key_set *set)
{
	struct engine_rows rows;
	*set = (struct key_set){.domain = domain};
	set->changes = (struct mutations){.arena = &op->arena};
	TRY(engine_scan(engine, op, &dkim_key_table, domain, SLICE_NONE, SLICE_NONE,
		DKIM_KEYS_MAX + 1, false, level, &rows));
	TRY(read_domain(op, engine, level, set));
	for (size_t i = 0; i < rows.count; i++) {
		const struct engine_row *row = &rows.rows[i];
		if (!row->key.len) {
			set->expected = row->value;
			TRY(row_decode(op, &dkim_key_set_row, row->value, &set->head));
			continue;
		}
		struct dkim_key_info info = {.selector = slice_from(row->key, 1)};
		TRY(row_decode(op, &dkim_key_row, row->value, &info.key));
		if (set->count == DKIM_KEYS_MAX || info.selector.len > DKIM_SELECTOR_MAX ||
			info.key.state > DKIM_KEY_RETIRED)
			return op_fail(op, ERR_CORRUPT,
				"the DKIM keys of " SLICE_FMT " are damaged", SLICE_ARG(domain));
		if (set->is_local && info.key.domain_created_us == set->domain_created_us)
			set->keys[set->count++] = info;
		else
			mutations_delete(&set->changes, &dkim_key_table, domain, row->key, 0);
	}
	return NULL;
}

static struct error *must_be_local(struct op *op, const struct key_set *set)
{
	if (set->is_local)
		return NULL;
	return op_fail(op, ERR_NOT_FOUND, "no domain " SLICE_FMT, SLICE_ARG(set->domain));
}

static void put_key(struct op *op, struct key_set *set, const struct dkim_key_info *info)
{
	struct slice key = key_text_row(&op->arena, info->selector);
	/* A CAS names each row once, and a removed domain may have used this selector. */
	struct mutations *changes = &set->changes;
	for (size_t i = changes->count; i--;)
		if (slice_equal(changes->items[i].key, key))
			changes->items[i] = changes->items[--changes->count];
	mutations_put(changes, &dkim_key_table, set->domain, key,
		row_encode_in(&op->arena, &dkim_key_row, &info->key), 0);
}

static struct error *write_set(struct op *op, struct engine *engine, struct key_set *set)
{
	if (!set->changes.count)
		return NULL;
	set->head.revision++;
	mutations_put(&set->changes, &dkim_key_table, set->domain, SLICE_NONE,
		row_encode_in(&op->arena, &dkim_key_set_row, &set->head), 0);
	struct cas cas = {.table = &dkim_key_table,
		.partition = set->domain,
		.expected = set->expected,
		.mutations = set->changes.items,
		.mutation_count = set->changes.count};
	struct slice current;
	return engine_cas(engine, op, &cas, &current);
}

typedef struct error *(*key_change)(struct op *op, struct key_set *set, void *context);

/* `change` may be NULL. An uncertain write is returned as an error. The list of keys then shows the
 * outcome. */
static struct error *change_set(struct op *op, struct dkim_signer *signer, struct slice domain,
	key_change change, void *context)
{
	struct error *err = NULL;
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		struct key_set set;
		TRY(read_set(op, signer->engine, domain, READ_SERIAL, &set));
		if (change) {
			TRY(must_be_local(op, &set));
			TRY(change(op, &set, context));
		}
		err = write_set(op, signer->engine, &set);
		key_cache_forget(signer, domain);
		if (!err || err->kind != ERR_CONFLICT)
			return err;
		clock_sleep_ns(random_below(20 * NS_PER_MS) + 1);
	}
	return op_wrap(op, err, "too many concurrent changes; try again");
}

static struct dkim_key_info *find_key(struct key_set *set, struct slice selector)
{
	for (size_t i = 0; i < set->count; i++)
		if (slice_equal_nocase(set->keys[i].selector, selector))
			return &set->keys[i];
	return NULL;
}

static struct error *must_find_key(
	struct op *op, struct key_set *set, const void *selector, struct dkim_key_info **ret_key)
{
	const struct slice *name = selector;
	*ret_key = find_key(set, *name);
	if (*ret_key)
		return NULL;
	return op_fail(op, ERR_NOT_FOUND, SLICE_FMT " has no DKIM key \"" SLICE_FMT "\"",
		SLICE_ARG(set->domain), SLICE_ARG(*name));
}

bool dkim_selector_is_valid(struct slice selector)
{
	struct slice label;
	if (!selector.len)
		return false;
	while (slice_split(&selector, '.', &label)) {
		if (!label.len || label.len > LABEL_MAX)
			return false;
		for (size_t i = 0; i < label.len; i++) {
			char c = AT(label, i);
			if (!ascii_is_alpha(c) && !ascii_is_digit(c) && c != '-' && c != '_')
				return false;
		}
	}
	return true;
}

/* The selector has a random part, because resolvers may still cache the record of a removed key. */
static struct slice choose_selector(struct arena *arena, const struct dkim_key *key)
{
	const char *day = time_text_utc(arena, "%Y%m%d", (int64_t)(key->created_us / US_PER_S));
	return slice_printf(arena, "%s-%s-%04x", dkim_algorithm_name(key->algorithm), day,
		(unsigned)random_below(0x10000));
}

static struct error *add_key(struct op *op, struct key_set *set, void *context)
{
	struct dkim_key_info *info = context;
	if (find_key(set, info->selector))
		return op_fail(op, ERR_EXISTS, "the selector \"" SLICE_FMT "\" is already in use",
			SLICE_ARG(info->selector));
	if (set->count == DKIM_KEYS_MAX)
		return op_fail(op, ERR_INVALID,
			"a domain can have at most %d DKIM keys; remove a retired key first",
			DKIM_KEYS_MAX);
	info->key.domain_created_us = set->domain_created_us;
	info->key.state = set->count ? DKIM_KEY_PENDING : DKIM_KEY_ACTIVE;
	put_key(op, set, info);
	return NULL;
}

static struct error *make_key(
	struct op *op, const struct dkim_new_key *request, struct dkim_key *row)
{
	unsigned bits = request->bits ? request->bits : DKIM_RSA_BITS_DEFAULT;
	if (request->bits && request->algorithm != DKIM_RSA)
		return op_fail(op, ERR_INVALID, "only RSA keys have a choice of size");
	if (bits < DKIM_RSA_BITS_MIN || bits > DKIM_RSA_BITS_MAX)
		return op_fail(op, ERR_INVALID, "an RSA key must have %d to %d bits",
			DKIM_RSA_BITS_MIN, DKIM_RSA_BITS_MAX);
	EVP_PKEY *key;
	TRY(request->pem.ptr ? dkim_key_from_pem(op, request->pem, &key)
			     : dkim_key_generate(op, request->algorithm, bits, &key));
	struct error *err = dkim_key_self_test(op, key);
	if (!err)
		err = dkim_key_export(op, key, row);
	EVP_PKEY_free(key);
	row->created_us = row->changed_us = clock_realtime_us();
	return err;
}

struct error *dkim_keys_add(struct op *op, struct dkim_signer *signer, struct slice domain,
	const struct dkim_new_key *request, struct dkim_key_info *ret_key)
{
	struct dkim_key_info info = {.selector = request->selector};
	if (info.selector.len &&
		(info.selector.len > DKIM_SELECTOR_MAX || !dkim_selector_is_valid(info.selector)))
		return op_fail(op, ERR_INVALID,
			"a selector must be a DNS name of at most %d letters, digits, hyphens and "
			"dots",
			DKIM_SELECTOR_MAX);
	TRY(make_key(op, request, &info.key));
	info.key.rotates = request->rotates;
	if (!info.selector.len)
		info.selector = choose_selector(&op->arena, &info.key);
	if (dkim_record_name(&op->arena, info.selector, domain).len > DNS_NAME_MAX)
		return op_fail(op, ERR_INVALID,
			"the name of the key's DNS record is too long; choose a shorter selector");
	TRY(change_set(op, signer, domain, add_key, &info));
	info.key.private_key = SLICE_NONE;
	*ret_key = info;
	return NULL;
}

struct error *dkim_keys_list(struct op *op, struct dkim_signer *signer, struct slice domain,
	struct dkim_key_info **ret_keys, size_t *ret_count)
{
	struct key_set *set = ARENA_NEW(&op->arena, struct key_set);
	TRY(read_set(op, signer->engine, domain, READ_NORMAL, set));
	TRY(must_be_local(op, set));
	for (size_t i = 0; i < set->count; i++)
		set->keys[i].key.private_key = SLICE_NONE;
	*ret_keys = set->keys;
	*ret_count = set->count;
	return NULL;
}

static void set_state(
	struct op *op, struct key_set *set, struct dkim_key_info *info, enum dkim_key_state state)
{
	if (info->key.state == state)
		return;
	info->key.state = (uint8_t)state;
	info->key.rotates = info->key.published_us = 0;
	info->key.changed_us = clock_realtime_us();
	put_key(op, set, info);
}

static struct error *activate_key(struct op *op, struct key_set *set, void *selector)
{
	struct dkim_key_info *chosen;
	TRY(must_find_key(op, set, selector, &chosen));
	if (chosen->key.state == DKIM_KEY_ACTIVE)
		return NULL;
	for (size_t i = 0; i < set->count; i++) {
		struct dkim_key_info *other = &set->keys[i];
		if (other != chosen &&
			(other->key.state == DKIM_KEY_ACTIVE || other->key.rotates) &&
			other->key.algorithm == chosen->key.algorithm)
			set_state(op, set, other, DKIM_KEY_RETIRED);
	}
	set_state(op, set, chosen, DKIM_KEY_ACTIVE);
	return NULL;
}

static struct error *retire_key(struct op *op, struct key_set *set, void *selector)
{
	struct dkim_key_info *chosen;
	TRY(must_find_key(op, set, selector, &chosen));
	set_state(op, set, chosen, DKIM_KEY_RETIRED);
	return NULL;
}

static struct error *remove_key(struct op *op, struct key_set *set, void *selector)
{
	struct dkim_key_info *chosen;
	TRY(must_find_key(op, set, selector, &chosen));
	if (chosen->key.state == DKIM_KEY_ACTIVE)
		return op_fail(op, ERR_INVALID,
			"the key is active; activate another key or retire this one first");
	mutations_delete(&set->changes, &dkim_key_table, set->domain,
		key_text_row(&op->arena, chosen->selector), 0);
	return NULL;
}

struct error *dkim_keys_activate(
	struct op *op, struct dkim_signer *signer, struct slice domain, struct slice selector)
{
	return change_set(op, signer, domain, activate_key, &selector);
}

static bool has_rotating_key(const struct dkim_key_info *keys, size_t count, uint8_t algorithm)
{
	for (size_t i = 0; i < count; i++)
		if (keys[i].key.rotates && keys[i].key.algorithm == algorithm)
			return true;
	return false;
}

struct error *dkim_keys_rotate(struct op *op, struct dkim_signer *signer, struct slice domain)
{
	struct dkim_key_info *keys, added;
	size_t count;
	bool signs = false;
	if (!features_allow(FEATURE_LEVEL_9))
		return op_fail(
			op, ERR_INVALID, "a rotation requires feature level 9; upgrade all nodes");
	TRY(dkim_keys_list(op, signer, domain, &keys, &count));
	for (const struct dkim_key_info *info = keys; info < keys + count; info++) {
		const struct dkim_key *key = &info->key;
		const bool keeps_size = key->algorithm == DKIM_RSA &&
					key->bits > DKIM_RSA_BITS_DEFAULT &&
					key->bits <= DKIM_RSA_BITS_MAX;
		signs |= key->state == DKIM_KEY_ACTIVE;
		if (key->state == DKIM_KEY_ACTIVE && !has_rotating_key(keys, count, key->algorithm))
			TRY(dkim_keys_add(op, signer, domain,
				&(struct dkim_new_key){.algorithm = key->algorithm,
					.bits = keeps_size ? key->bits : 0,
					.rotates = true},
				&added));
	}
	return signs ? NULL : op_fail(op, ERR_INVALID, "the domain has no active key to replace");
}

struct publication {
	struct slice selector;
	bool is_published, is_activated;
};

static struct error *note_publication(struct op *op, struct key_set *set, void *context)
{
	struct publication *seen = context;
	struct dkim_key_info *info = find_key(set, seen->selector);
	const uint64_t now_us = clock_realtime_us();
	seen->is_activated = false;
	if (!info || !info->key.rotates)
		return NULL;
	if (seen->is_published != (info->key.published_us != 0)) {
		info->key.published_us = seen->is_published ? now_us : 0;
		put_key(op, set, info);
		return NULL;
	}
	seen->is_activated =
		seen->is_published && info->key.published_us + PUBLISHED_FOR_US <= now_us;
	return seen->is_activated ? activate_key(op, set, &seen->selector) : NULL;
}

struct error *dkim_keys_note_publication(struct op *op, struct dkim_signer *signer,
	struct slice domain, struct slice selector, bool is_published, bool *ret_is_activated)
{
	struct publication seen = {selector, is_published};
	TRY(change_set(op, signer, domain, note_publication, &seen));
	*ret_is_activated = seen.is_activated;
	return NULL;
}

struct error *dkim_keys_retire(
	struct op *op, struct dkim_signer *signer, struct slice domain, struct slice selector)
{
	return change_set(op, signer, domain, retire_key, &selector);
}

struct error *dkim_keys_remove(
	struct op *op, struct dkim_signer *signer, struct slice domain, struct slice selector)
{
	return change_set(op, signer, domain, remove_key, &selector);
}

struct error *dkim_keys_purge(struct op *op, struct dkim_signer *signer, struct slice domain)
{
	key_cache_forget(signer, domain);
	return change_set(op, signer, domain, NULL, NULL);
}

struct error *dkim_keys_load(
	struct op *op, struct engine *engine, struct slice domain, struct signing_keys *ret_keys)
{
	struct key_set set;
	struct signing_keys keys = {0};
	TRY(read_set(op, engine, domain, READ_NORMAL, &set));
	for (size_t i = 0; i < set.count && keys.count < ARRAY_SIZE(keys.items); i++) {
		const struct dkim_key_info *info = &set.keys[i];
		struct signing_key *key = &keys.items[keys.count];
		if (info->key.state != DKIM_KEY_ACTIVE)
			continue;
		if (dkim_key_from_pem(op, info->key.private_key, &key->key)) {
			signing_keys_done(&keys);
			return op_fail(op, ERR_CORRUPT,
				"the DKIM key " SLICE_FMT " of " SLICE_FMT
				" cannot be read; activate another key",
				SLICE_ARG(info->selector), SLICE_ARG(domain));
		}
		COPY_BYTES(key->selector, sizeof(key->selector), info->selector);
		key->algorithm = info->key.algorithm;
		keys.count++;
	}
	*ret_keys = keys;
	return NULL;
}

struct slice dkim_record_name(struct arena *arena, struct slice selector, struct slice domain)
{
	return slice_printf(
		arena, SLICE_FMT "._domainkey." SLICE_FMT, SLICE_ARG(selector), SLICE_ARG(domain));
}

struct slice dkim_record_text(struct arena *arena, const struct dkim_key *key)
{
	struct buf text = buf_in(arena);
	buf_printf(&text, "v=DKIM1; k=%s; p=", dkim_algorithm_name(key->algorithm));
	base64_encode(&text, key->public_key);
	return buf_as_slice(&text);
}
