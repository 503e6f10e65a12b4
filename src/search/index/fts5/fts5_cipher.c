#include "search/index/fts5/fts5_cipher.h"

#include "base/random.h"
#include "search/index/fts5/fts5_private.h"

#define TEXT_BYTES (FTS5_PAGE_BYTES - PAGE_CIPHER_BYTES)

EVP_CIPHER_CTX *page_cipher_new(const struct seal_key *key, const char *path)
{
	uint8_t file_key[SEAL_KEY_BYTES];
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	seal_key_derive(
		key, SLICE("holdfast index key"), slice_from_cstr(basename(path)), file_key);
	if (cipher && EVP_EncryptInit_ex(cipher, EVP_aes_256_gcm(), NULL, file_key, NULL) != 1) {
		EVP_CIPHER_CTX_free(cipher);
		cipher = NULL;
	}
	OPENSSL_cleanse(file_key, sizeof(file_key));
	return cipher;
}

static bool transform(EVP_CIPHER_CTX *cipher, bool encrypts, uint8_t *page, uint64_t offset)
{
	int length;
	return EVP_CipherInit_ex(cipher, NULL, NULL, NULL, page + TEXT_BYTES, encrypts) == 1 &&
	       EVP_CipherUpdate(cipher, NULL, &length, (const uint8_t *)&offset, sizeof(offset)) ==
		       1 &&
	       EVP_CipherUpdate(cipher, page, &length, page, TEXT_BYTES) == 1;
}

bool page_encrypt(EVP_CIPHER_CTX *cipher, uint8_t *page, uint64_t offset)
{
	uint8_t *tag = page + TEXT_BYTES + PAGE_NONCE_BYTES;
	int length;
	random_bytes(page + TEXT_BYTES, PAGE_NONCE_BYTES);
	return transform(cipher, true, page, offset) &&
	       EVP_CipherFinal_ex(cipher, tag, &length) == 1 &&
	       EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, PAGE_TAG_BYTES, tag) == 1;
}

bool page_decrypt(EVP_CIPHER_CTX *cipher, uint8_t *page, uint64_t offset)
{
	uint8_t *tag = page + TEXT_BYTES + PAGE_NONCE_BYTES;
	int length;
	const bool is_sound =
		transform(cipher, false, page, offset) &&
		EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, PAGE_TAG_BYTES, tag) == 1 &&
		EVP_CipherFinal_ex(cipher, tag, &length) == 1;
	/* Zero the reserved bytes again, because SQLite computed the WAL's checksums while they
	 * were zero. */
	memset(page + TEXT_BYTES, 0, PAGE_CIPHER_BYTES);
	return is_sound;
}
