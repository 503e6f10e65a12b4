#include "mta/local/same_delivery.h"

#include <assert.h>

#include "base/ascii.h"
#include "base/keyed_hash.h"
#include "base/digest.h"
#include "base/lexer.h"
#include "format/header.h"

static bool is_word_char(char c)
{
	return !ascii_is_space(c) && c != ';' && c != '(';
}

/* The next word outside comments, up to the ';' before the date. */
static bool next_word(struct slice *rest, struct slice *ret_word)
{
	lex_skip_cfws_leniently(rest);
	*ret_word = lex_take_while(rest, is_word_char);
	return ret_word->len > 0;
}

bool content_has_received_id(struct slice content)
{
	struct header_field field;
	struct slice header = slice_range(content, 0, header_length(content));
	if (!header_find(header, SLICE("Received"), &field))
		return false;
	struct slice word;
	while (next_word(&field.value, &word))
		if (slice_equal_nocase(word, SLICE("id")))
			return next_word(&field.value, &word);
	return false;
}

static void add_part(struct sha256 *hash, struct slice part)
{
	uint8_t len[8];
	for (size_t i = 0; i < sizeof(len); i++)
		len[i] = (uint8_t)((uint64_t)part.len >> (56 - 8 * i));
	sha256_add(hash, slice_of(len, sizeof(len)));
	sha256_add(hash, part);
}

void delivery_idempotency_key(const struct delivery_mail *mail,
	const struct delivery_recipient *recipient, uint8_t ret_key[static IDEMPOTENCY_KEY_SIZE])
{
	static_assert(IDEMPOTENCY_KEY_SIZE == SHA256_SIZE, "a once-key is a SHA-256");
	struct sha256 *hash = sha256_new();
	sha256_add(hash, SLICE("holdfast delivery 1"));
	add_part(hash, mail->sender);
	add_part(hash, mail->sender_parameters);
	add_part(hash, recipient->address);
	add_part(hash, recipient->parameters);
	sha256_add(hash, slice_of(mail->digest, sizeof(mail->digest)));
	sha256_end(hash, ret_key);
	keyed_hash_digest(ret_key);
}
