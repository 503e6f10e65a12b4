/* An encrypted row is a mark, the number of its rewrites, and then a checksummed value that has the
 * key's fingerprint, a random nonce and the ciphertext. At equal versions, every engine keeps the
 * greater value. The mark is greater than that of a plain row, so a row can be encrypted again
 * without changing its version, and still loses to every later write or delete. */

#include "storage/engine/row_cipher.h"

#include <sodium.h>

#include "base/hex.h"
#include "base/random.h"
#include "storage/engine/checksum.h"
#include "storage/schema/feature_level.h"
#include "storage/schema/table_policy.h"

#define ENCRYPTED_MARK 0xf9
#define NONCE_BYTES crypto_aead_xchacha20poly1305_ietf_NPUBBYTES
#define TAG_BYTES crypto_aead_xchacha20poly1305_ietf_ABYTES

static_assert(ENCRYPTED_MARK > ROW_CHECKSUM_MARK, "an encrypted row must win against a plain one");

bool row_cipher_is_on(void)
{
	return keyring_first(&content_keyring) && features_allow(FEATURE_LEVEL_9);
}

static struct slice associated_data(struct arena *arena, const struct table *table,
	struct slice partition, struct slice key, uint64_t version)
{
	struct buf data = buf_in(arena);
	buf_u8(&data, table->id);
	buf_slice(&data, partition);
	buf_slice(&data, key);
	buf_u64(&data, version);
	return buf_as_slice(&data);
}

static struct slice encrypt_value(struct arena *arena, const struct mutation *row)
{
	const struct seal_key *key = keyring_first(&content_keyring);
	const struct slice data =
		associated_data(arena, row->table, row->partition, row->key, row->version);
	uint8_t nonce[NONCE_BYTES];
	struct buf out = buf_in(arena);
	random_bytes(nonce, sizeof(nonce));
	buf_reserve(&out, sizeof(key->fingerprint) + sizeof(nonce) + row->value.len + TAG_BYTES);
	buf_append(&out, slice_of(key->fingerprint, sizeof(key->fingerprint)));
	buf_append(&out, slice_of(nonce, sizeof(nonce)));
	crypto_aead_xchacha20poly1305_ietf_encrypt(
		(uint8_t *)buf_reserve(&out, row->value.len + TAG_BYTES), NULL,
		(const uint8_t *)row->value.ptr, row->value.len, (const uint8_t *)data.ptr,
		data.len, NULL, nonce, key->row_key);
	out.len += row->value.len + TAG_BYTES;
	return buf_as_slice(&out);
}

struct slice row_to_stored(struct arena *arena, const struct mutation *row)
{
	const bool encrypts = row_cipher_is_on() && table_encrypts(row->table, row->key);
	const struct slice checksummed = row_add_checksum(arena, row->table, row->partition,
		row->key, row->version, encrypts ? encrypt_value(arena, row) : row->value);
	if (!encrypts)
		return checksummed;

	struct buf out = buf_in(arena);
	buf_reserve(&out, 1 + sizeof(row->rewrites) + checksummed.len);
	buf_u8(&out, ENCRYPTED_MARK);
	buf_u16(&out, row->rewrites);
	buf_append(&out, checksummed);
	return buf_as_slice(&out);
}

static const struct seal_key *find_key(const struct seal_keys *keys, struct slice fingerprint)
{
	for (size_t i = 0; i < keys->count; i++)
		if (slice_equal(slice_of(keys->items[i].fingerprint, SEAL_FINGERPRINT_BYTES),
			    fingerprint))
			return &keys->items[i];
	return NULL;
}

/* The row's value is the encrypted one, whose checksum has been verified. */
static struct error *decrypt_value(struct op *op, const struct table *table, struct slice partition,
	struct engine_row *inout_row)
{
	const struct seal_keys *keys = keyring_keys(&content_keyring);
	struct reader reader = reader_of(inout_row->value);
	const struct slice fingerprint = reader_bytes(&reader, SEAL_FINGERPRINT_BYTES);
	const struct slice nonce = reader_bytes(&reader, NONCE_BYTES);
	inout_row->is_damaged = true;
	if (reader.failed || reader.rest.len < TAG_BYTES)
		return NULL;
	const struct seal_key *key = find_key(keys, fingerprint);
	inout_row->lost_key = key ? NULL : keyring_find_lost(SLICE_NONE, fingerprint);
	if (!key)
		return inout_row->lost_key
			       ? NULL
			       : op_fail(op, ERR_UNAVAILABLE,
					 "a row of %s requires a key that is not in "
					 "content.key_file (fingerprint %s)",
					 table->name, hex_format(&op->arena, fingerprint));

	const struct slice data =
		associated_data(&op->arena, table, partition, inout_row->key, inout_row->version);
	uint8_t *plain = arena_alloc_raw(&op->arena, reader.rest.len);
	inout_row->is_damaged = crypto_aead_xchacha20poly1305_ietf_decrypt(plain, NULL, NULL,
					(const uint8_t *)reader.rest.ptr, reader.rest.len,
					(const uint8_t *)data.ptr, data.len,
					(const uint8_t *)nonce.ptr, key->row_key) != 0;
	inout_row->value = slice_of(plain, reader.rest.len - TAG_BYTES);
	inout_row->has_current_key = key == keys->items;
	return NULL;
}

struct error *row_from_stored(struct op *op, const struct table *table, struct slice partition,
	struct engine_row *inout_row)
{
	struct reader reader = reader_of(inout_row->value);
	const bool is_encrypted = !table->large_values && reader_u8(&reader) == ENCRYPTED_MARK;
	inout_row->rewrites = is_encrypted ? reader_u16(&reader) : 0;
	inout_row->has_current_key = false;
	inout_row->lost_key = NULL;
	const struct slice stored = is_encrypted ? reader.rest : inout_row->value;
	inout_row->is_damaged = (is_encrypted && !row_has_checksum(stored)) ||
				!row_strip_checksum(table, partition, inout_row->key,
					inout_row->version, stored, &inout_row->value);
	if (is_encrypted && !inout_row->is_damaged)
		TRY(decrypt_value(op, table, partition, inout_row));
	if (inout_row->is_damaged)
		inout_row->value = SLICE_NONE;
	return NULL;
}
