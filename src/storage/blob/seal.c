/* The header has a fixed part and then the stored length of each frame, from which a reader
 * computes where any frame lies. A frame holds up to 64 KiB of content. It is compressed with zstd
 * if compression is on and makes it smaller. With a key, it is then encrypted with AES-256-GCM. The
 * nonce is the frame's number, and the tag also covers the fixed header, so a frame fails to
 * decrypt if it is moved to another position or another blob. */

#include "storage/blob/seal.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/buf.h"
#include "base/random.h"
#include "storage/schema/feature_level.h"

#define FRAME_BYTES KIB(64) /* a partial read must unseal at least one whole frame */
#define FRAME_BYTES_MAX MIB(16)
#define CONTENT_MAX (UINT64_C(4) << 30)
#define RESERVE_MAX MIB(64) /* allocation limit before any frame is verified */
#define TAG_BYTES 16
#define NONCE_BYTES 12
/* On real mail, level 3 saves 2% more space and takes over a quarter more time. */
#define COMPRESSION_LEVEL 1

/* No message starts with these bytes. The last one is the format's version. */
static const struct slice magic = SLICE_INIT("\x89HFSEAL\x01");
static const struct slice salted_magic = SLICE_INIT("\x89HFSEAL\x02");
#define FIXED_BYTES (8 + 1 + SEAL_KEY_ID_BYTES + 4 + 8 + SHA256_SIZE + 4)

enum { FLAG_ENCRYPTED = 1 };

/* ---- Idle zstd contexts ---- */

/* Creating a zstd context queries the CPU's features, which is slow in a virtual machine. So a few
 * idle contexts are shared by all threads, at about 500 KiB for each pair of compressor and
 * decompressor. */
#define IDLE_CONTEXTS 4
static void *_Atomic idle_packers[IDLE_CONTEXTS], *_Atomic idle_unpackers[IDLE_CONTEXTS];

/* Returns NULL if none is idle. */
static void *take_idle(void *_Atomic *slots)
{
	void *context = NULL;
	for (size_t i = 0; i < IDLE_CONTEXTS && !context; i++)
		context = atomic_exchange(&slots[i], NULL);
	return context;
}

/* Returns a context that the caller must free because all slots are taken, or NULL. */
static void *keep_idle(void *_Atomic *slots, void *context)
{
	for (size_t i = 0; i < IDLE_CONTEXTS && context; i++)
		context = atomic_exchange(&slots[i], context);
	return context;
}

/* ---- One frame ---- */

struct cipher {
	EVP_CIPHER_CTX *context;
	uint8_t key[SEAL_KEY_BYTES]; /* derived for this blob */
	struct slice header;         /* the header's fixed part, without the frame lengths */
};

static void cipher_done(struct cipher *cipher)
{
	EVP_CIPHER_CTX_free(cipher->context);
}

static struct error *cipher_init(
	struct op *op, const struct seal_key *key, struct blob_id id, struct cipher *cipher)
{
	struct buf name = buf_in(&op->arena);
	unsigned int length = sizeof(cipher->key);
	buf_append(&name, SLICE("holdfast content key"));
	buf_append(&name, ID_SLICE(id));
	buf_append(&name, cipher->header);
	cipher->context = NULL;
	if (!HMAC(EVP_sha256(), key->bytes, sizeof(key->bytes), (const uint8_t *)name.ptr, name.len,
		    cipher->key, &length))
		return op_fail(op, ERR_INTERNAL, "cannot derive the content key");
	cipher->context = EVP_CIPHER_CTX_new();
	return cipher->context ? NULL : op_fail(op, ERR_INTERNAL, "cannot initialise the cipher");
}

static void nonce_of(uint32_t frame, uint8_t *ret_nonce)
{
	memset(ret_nonce, 0, NONCE_BYTES);
	for (int i = 0; i < 4; i++)
		ret_nonce[NONCE_BYTES - 1 - i] = (uint8_t)(frame >> (8 * i));
}

/* Appends the ciphertext and its tag, which also authenticates the fixed header. */
static struct error *encrypt(
	struct op *op, struct cipher *cipher, uint32_t frame, struct slice plain, struct buf *out)
{
	uint8_t nonce[NONCE_BYTES];
	int done = 0;
	int last = 0;
	int header = 0;
	uint8_t *to = (uint8_t *)buf_reserve(out, plain.len + TAG_BYTES);
	EVP_CIPHER_CTX *context = cipher->context;
	nonce_of(frame, nonce);
	bool is_good =
		EVP_EncryptInit_ex(context, EVP_aes_256_gcm(), NULL, cipher->key, nonce) == 1 &&
		EVP_EncryptUpdate(context, NULL, &header, (const uint8_t *)cipher->header.ptr,
			(int)cipher->header.len) == 1 &&
		EVP_EncryptUpdate(context, to, &done, (const uint8_t *)plain.ptr, (int)plain.len) ==
			1 &&
		EVP_EncryptFinal_ex(context, to + done, &last) == 1 &&
		EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, to + plain.len) == 1;
	if (!is_good)
		return op_fail(op, ERR_INTERNAL, "cannot encrypt content");
	out->len += plain.len + TAG_BYTES;
	return NULL;
}

static struct error *decrypt(struct op *op, struct cipher *cipher, uint32_t frame,
	struct slice sealed, struct slice *ret_plain)
{
	uint8_t nonce[NONCE_BYTES];
	uint8_t tag[TAG_BYTES];
	int done = 0;
	int last = 0;
	int header = 0;
	EVP_CIPHER_CTX *context = cipher->context;
	if (sealed.len < TAG_BYTES)
		return op_fail(op, ERR_CORRUPT, "encrypted content has a frame without a tag");
	size_t length = sealed.len - TAG_BYTES;
	uint8_t *plain = arena_alloc_raw(&op->arena, length + 1);
	memcpy(tag, SPAN(sealed, length, TAG_BYTES), TAG_BYTES);
	nonce_of(frame, nonce);
	bool is_good =
		EVP_DecryptInit_ex(context, EVP_aes_256_gcm(), NULL, cipher->key, nonce) == 1 &&
		EVP_DecryptUpdate(context, NULL, &header, (const uint8_t *)cipher->header.ptr,
			(int)cipher->header.len) == 1 &&
		EVP_DecryptUpdate(
			context, plain, &done, (const uint8_t *)sealed.ptr, (int)length) == 1 &&
		EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1 &&
		EVP_DecryptFinal_ex(context, plain + done, &last) == 1;
	if (!is_good)
		return op_fail(op, ERR_CORRUPT,
			"encrypted content is damaged or belongs to another message");
	*ret_plain = slice_of(plain, length);
	return NULL;
}

/* A frame that does not shrink is stored uncompressed. The reader recognises that by its length. */
static struct slice compress_frame(struct op *op, ZSTD_CCtx *packer, struct slice plain)
{
	size_t room = ZSTD_compressBound(plain.len);
	char *packed = arena_alloc_raw(&op->arena, room);
	ZSTD_CCtx_setParameter(packer, ZSTD_c_compressionLevel, COMPRESSION_LEVEL);
	/* zstd's own checksum lets a read verify the decompressed bytes without computing their
	 * SHA-256. */
	ZSTD_CCtx_setParameter(packer, ZSTD_c_checksumFlag, 1);
	size_t length = ZSTD_compress2(packer, packed, room, plain.ptr, plain.len);
	bool is_smaller = !ZSTD_isError(length) && length < plain.len;
	return is_smaller ? slice_of(packed, length) : plain;
}

static struct error *unpack_frame(
	struct op *op, struct slice packed, size_t plain_length, struct buf *out)
{
	if (packed.len == plain_length) {
		buf_append(out, packed);
		return NULL;
	}
	char *to = buf_reserve(out, plain_length);
	ZSTD_DCtx *unpacker = take_idle(idle_unpackers);
	if (!unpacker && !(unpacker = ZSTD_createDCtx()))
		return op_fail(op, ERR_INTERNAL, "cannot initialise zstd");
	size_t length = ZSTD_decompressDCtx(unpacker, to, plain_length, packed.ptr, packed.len);
	ZSTD_freeDCtx(keep_idle(idle_unpackers, unpacker));
	if (ZSTD_isError(length) || length != plain_length)
		return op_fail(op, ERR_CORRUPT, "content cannot be decompressed");
	out->len += plain_length;
	return NULL;
}

/* ---- Sealing ---- */

static uint32_t frame_count_of(uint64_t size, uint32_t frame_bytes)
{
	return (uint32_t)((size + frame_bytes - 1) / frame_bytes);
}

static struct slice fixed_header(struct op *op, const struct seal_key *key, struct slice content,
	struct slice sha256, uint32_t frame_count)
{
	static const uint8_t no_key[SEAL_KEY_ID_BYTES];
	const bool has_salt = key && features_allow(FEATURE_LEVEL_9);
	uint8_t salt[SHA256_SIZE];
	struct buf header = buf_in(&op->arena);
	if (has_salt)
		random_bytes(salt, sizeof(salt));
	buf_append(&header, has_salt ? salted_magic : magic);
	buf_u8(&header, key ? FLAG_ENCRYPTED : 0);
	buf_append(&header, slice_of(key ? key->id : no_key, SEAL_KEY_ID_BYTES));
	buf_u32(&header, FRAME_BYTES);
	buf_u64(&header, content.len);
	buf_append(&header, has_salt ? slice_of(salt, sizeof(salt)) : sha256);
	buf_u32(&header, frame_count);
	return buf_as_slice(&header);
}

static void write_length(struct buf *sealed, size_t at, size_t length)
{
	for (int i = 0; i < 4; i++)
		AT(*sealed, at + (size_t)i) = (char)(length >> (24 - 8 * i));
}

static struct error *add_frame(struct op *op, struct cipher *cipher, uint32_t number,
	struct slice frame, ZSTD_CCtx *packer, struct buf *sealed)
{
	size_t before = sealed->len;
	/* `sealed` has its full capacity already, so releasing the arena cannot free it. */
	struct arena_mark mark = arena_mark(&op->arena);
	if (packer)
		frame = compress_frame(op, packer, frame);
	if (cipher->context)
		TRY(encrypt(op, cipher, number, frame, sealed));
	else
		buf_append(sealed, frame);
	write_length(sealed, FIXED_BYTES + (size_t)number * 4, sealed->len - before);
	arena_release(&op->arena, mark);
	return NULL;
}

struct error *seal(struct op *op, const struct seal_keys *keys, bool compress, struct blob_id id,
	struct slice content, struct slice sha256, struct slice *ret_sealed)
{
	const struct seal_key *key = keys->count ? &keys->items[0] : NULL;
	uint32_t count = frame_count_of(content.len, FRAME_BYTES);
	struct cipher cipher = {.header = fixed_header(op, key, content, sha256, count)};
	struct error *err = key ? cipher_init(op, key, id, &cipher) : NULL;
	struct buf sealed = buf_in(&op->arena);
	/* add_frame() fills in the frame lengths. */
	size_t start = FIXED_BYTES + (size_t)count * 4;
	buf_reserve(&sealed, start + content.len + (size_t)count * TAG_BYTES);
	sealed.len = start;
	memset(SPAN(sealed, 0, start), 0, start);
	memcpy(SPAN(sealed, 0, FIXED_BYTES), SPAN(cipher.header, 0, FIXED_BYTES), FIXED_BYTES);
	ZSTD_CCtx *packer = compress ? take_idle(idle_packers) : NULL;
	if (compress && !packer)
		packer = ZSTD_createCCtx();
	for (uint32_t i = 0; i < count && !err; i++)
		err = add_frame(op, &cipher, i,
			slice_range(content, i * FRAME_BYTES, (i + 1) * FRAME_BYTES), packer,
			&sealed);
	ZSTD_freeCCtx(keep_idle(idle_packers, packer));
	cipher_done(&cipher);
	*ret_sealed = buf_as_slice(&sealed);
	return err;
}

/* ---- Opening ---- */

bool seal_has_magic(struct slice bytes)
{
	return slice_starts_with(bytes, magic) || slice_starts_with(bytes, salted_magic);
}

struct slice seal_key_of(struct slice start)
{
	const bool is_encrypted = seal_has_magic(start) && start.len >= SEAL_START_BYTES &&
				  AT(start, magic.len) == FLAG_ENCRYPTED;
	return is_encrypted ? slice_range(start, magic.len + 1, SEAL_START_BYTES) : SLICE_NONE;
}

bool seal_is_current(const struct seal_keys *keys, struct slice start)
{
	return keys->count && slice_starts_with(start, salted_magic) &&
	       seal_keys_find(keys, seal_key_of(start)) == keys->items;
}

bool seal_matches_checksum(const struct seal_header *header, struct slice content)
{
	uint8_t digest[SHA256_SIZE];
	if (!header->sha256.len)
		return true;
	sha256_of(content, digest);
	return slice_equal(slice_of(digest, sizeof(digest)), header->sha256);
}

static uint32_t length_of(const struct seal_header *header, uint32_t frame)
{
	struct reader reader = reader_of(slice_from(header->lengths, (size_t)frame * 4));
	return reader_u32(&reader);
}

static size_t plain_length_of(const struct seal_header *header, uint32_t frame)
{
	uint64_t from = (uint64_t)frame * header->frame_bytes;
	return (size_t)MIN_OF(header->frame_bytes, header->size - from);
}

static struct error *check_header(struct op *op, const struct seal_header *header, uint8_t flags)
{
	bool is_sound = flags <= FLAG_ENCRYPTED && (header->is_encrypted || header->sha256.len) &&
			header->frame_bytes >= KIB(4) && header->frame_bytes <= FRAME_BYTES_MAX &&
			header->size <= CONTENT_MAX &&
			header->frame_count == frame_count_of(header->size, header->frame_bytes);
	return is_sound ? NULL
			: op_fail(op, ERR_CORRUPT,
				  "compressed or encrypted content has an invalid header");
}

struct error *seal_read_header(
	struct op *op, struct slice bytes, struct seal_header *ret_header, size_t *ret_missing)
{
	*ret_missing = bytes.len < FIXED_BYTES ? FIXED_BYTES - bytes.len : 0;
	if (*ret_missing)
		return NULL;
	struct reader reader = reader_of(bytes);
	struct seal_header header = {0};
	if (!seal_has_magic(reader_bytes(&reader, magic.len)))
		return op_fail(op, ERR_CORRUPT, "the content is neither compressed nor encrypted");
	uint8_t flags = reader_u8(&reader);
	header.is_encrypted = flags & FLAG_ENCRYPTED;
	header.key_id = reader_bytes(&reader, SEAL_KEY_ID_BYTES);
	header.frame_bytes = reader_u32(&reader);
	header.size = reader_u64(&reader);
	header.sha256 = reader_bytes(&reader, SHA256_SIZE);
	if (slice_starts_with(bytes, salted_magic))
		header.sha256 = SLICE_NONE;
	header.frame_count = reader_u32(&reader);
	TRY(check_header(op, &header, flags));
	size_t length = FIXED_BYTES + (size_t)header.frame_count * 4;
	*ret_missing = bytes.len < length ? length - bytes.len : 0;
	if (*ret_missing)
		return NULL;
	header.bytes = slice_range(bytes, 0, length);
	header.lengths = slice_from(header.bytes, FIXED_BYTES);
	for (uint32_t i = 0; i < header.frame_count; i++)
		if (length_of(&header, i) > plain_length_of(&header, i) + TAG_BYTES)
			return op_fail(op, ERR_CORRUPT,
				"compressed or encrypted content has an oversized frame");
	*ret_header = header;
	return NULL;
}

struct seal_span seal_span_of(const struct seal_header *header, uint64_t offset, uint64_t length)
{
	struct seal_span span = {.from = header->bytes.len};
	if (!header->size)
		return (struct seal_span){.from = span.from, .to = span.from};
	uint64_t last = offset + MAX_OF(length, 1) - 1;
	span.first = (uint32_t)(offset / header->frame_bytes);
	span.count = (uint32_t)(last / header->frame_bytes) - span.first + 1;
	for (uint32_t i = 0; i < span.first; i++)
		span.from += length_of(header, i);
	span.to = span.from;
	for (uint32_t i = 0; i < span.count; i++)
		span.to += length_of(header, span.first + i);
	return span;
}

static struct error *open_frames(struct op *op, struct cipher *cipher,
	const struct seal_header *header, const struct seal_span *span, struct slice frames,
	struct buf *out)
{
	for (uint32_t i = span->first; i < span->first + span->count; i++) {
		uint32_t length = length_of(header, i);
		struct slice frame = slice_range(frames, 0, length);
		frames = slice_from(frames, length);
		if (frame.len != length)
			return op_fail(
				op, ERR_CORRUPT, "compressed or encrypted content is truncated");
		if (header->is_encrypted)
			TRY(decrypt(op, cipher, i, frame, &frame));
		TRY(unpack_frame(op, frame, plain_length_of(header, i), out));
	}
	return NULL;
}

struct error *seal_open(struct op *op, const struct seal_keys *keys, struct blob_id id,
	const struct seal_header *header, const struct seal_span *span, struct slice frames,
	struct slice *ret_content)
{
	struct cipher cipher = {.header = slice_range(header->bytes, 0, FIXED_BYTES)};
	const struct seal_key *key =
		header->is_encrypted ? seal_keys_find(keys, header->key_id) : NULL;
	if (header->is_encrypted && !key)
		return op_fail(op, ERR_UNAVAILABLE,
			"content %s requires a key that is not in content.key_file: %.*s",
			uuid_text(&op->arena, id.uuid), SEAL_KEY_ID_BYTES, header->key_id.ptr);
	struct error *err = key ? cipher_init(op, key, id, &cipher) : NULL;
	struct buf content = buf_in(&op->arena);
	buf_reserve(&content, MIN_OF((size_t)span->count * header->frame_bytes,
				      MIN_OF(header->size, RESERVE_MAX)));
	if (!err)
		err = open_frames(op, &cipher, header, span, frames, &content);
	cipher_done(&cipher);
	*ret_content = buf_as_slice(&content);
	return err;
}
