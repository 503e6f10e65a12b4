#include "jobs/migrate/files/mbox_flags.h"

#include "format/text/encoded_word.h"
#include "format/header.h"
#include "mail/model/flags.h"
#include "jobs/migrate/flag_list.h"

/* This limit is above what the server accepts for one message, so flags that are cut off here
 * always cause a reported failure. */
#define FLAG_BYTES_MAX KIB(16)

#define MOZILLA_EXPUNGED 0x0008
#define MOZILLA_LABEL_SHIFT 25

static const struct {
	char letter;
	struct slice name;
} letters[] = {{'R', SLICE_INIT("\\Seen")}, {'A', SLICE_INIT("\\Answered")},
	{'F', SLICE_INIT("\\Flagged")}, {'T', SLICE_INIT("\\Draft")},
	{'D', SLICE_INIT("\\Deleted")}};

/* X-Mozilla-Status has the low 16 bits, and X-Mozilla-Status2 the others. */
static const struct {
	uint32_t bits;
	struct slice name;
} mozilla_bits[] = {{0x0001, SLICE_INIT("\\Seen")}, {0x0002, SLICE_INIT("\\Answered")},
	{0x0004, SLICE_INIT("\\Flagged")}, {0x1000, SLICE_INIT("$Forwarded")},
	{0x200000 | MOZILLA_EXPUNGED, SLICE_INIT("\\Deleted")}, {0x800000, SLICE_INIT("$MDNSent")}};

static bool is_named(const struct header_field *field, const char *name)
{
	return slice_equal_nocase(field->name, slice_from_cstr(name));
}

/* Mail programs write each letter once, and fill the field with spaces or "$". */
static bool is_list_of(struct slice value, struct slice alphabet)
{
	for (size_t i = 0; i < value.len; i++) {
		char c = AT(value, i);
		if (c != ' ' && c != '$' &&
			(slice_find_char(alphabet, c) == alphabet.len ||
				slice_find_char(value, c) < i))
			return false;
	}
	return true;
}

/* A word such as "DELAYED" or "DRAFT" came from the sender, and its D does not mean \Deleted. So
 * the letters must all be those of X-Status, of Status, or of KMail's X-Status. */
static void add_letters(struct buf *flags, struct slice value)
{
	value = slice_trim(value);
	if (!is_list_of(value, SLICE("ADFT")) && !is_list_of(value, SLICE("ROD")) &&
		!is_list_of(value, SLICE("RONUAFCP")))
		return;
	for (size_t i = 0; i < ARRAY_SIZE(letters); i++)
		if (slice_find_char(value, letters[i].letter) < value.len)
			flag_list_add(flags, letters[i].name);
}

static void add_labels(struct arena *arena, struct buf *flags, struct slice value, char separator)
{
	struct slice text = encoded_words_decode(arena, value);
	struct slice label;
	if (slice_find_char(text, ',') < text.len)
		separator = ',';
	while (flags->len < FLAG_BYTES_MAX && slice_split(&text, separator, &label))
		flag_list_add_label(arena, flags, slice_trim(label));
}

static bool read_hex(struct slice content, struct slice name, uint32_t *ret_value)
{
	struct header_field field;
	*ret_value = 0;
	if (!header_find(content, name, &field))
		return false;
	struct slice digits = slice_trim(field.value);
	uint32_t value = 0;
	for (size_t i = 0; i < digits.len; i++) {
		size_t digit =
			slice_find_char(SLICE("0123456789abcdef"), ascii_lower(AT(digits, i)));
		if (digit == 16 || i == 8)
			return false;
		value = value << 4 | (uint32_t)digit;
	}
	*ret_value = value;
	return digits.len != 0;
}

static void add_mozilla(struct arena *arena, struct buf *flags, struct slice content, uint32_t low)
{
	struct header_field field;
	uint32_t high;
	read_hex(content, SLICE("X-Mozilla-Status2"), &high);
	uint32_t bits = (low & 0xffff) | (high & 0xffff0000);
	for (size_t i = 0; i < ARRAY_SIZE(mozilla_bits); i++)
		if (bits & mozilla_bits[i].bits)
			flag_list_add(flags, mozilla_bits[i].name);
	unsigned label = bits >> MOZILLA_LABEL_SHIFT & 7;
	if (label)
		flag_list_add(flags, slice_printf(arena, "$label%u", label));
	if (header_find(content, SLICE("X-Mozilla-Keys"), &field))
		add_labels(arena, flags, field.value, ' ');
}

/* A message can carry the fields of a program that stored it earlier. The separator line shows
 * whether Thunderbird wrote this file, and only then does the header's expunged bit exclude the
 * message. */
struct mbox_state mbox_state_read(struct arena *arena, struct slice from, struct slice content)
{
	struct buf flags = buf_in(arena);
	struct header_field field;
	uint32_t mozilla;
	bool is_thunderbird = slice_starts_with(from, SLICE("From - ")) ||
			      slice_equal(slice_trim(from), SLICE("From"));
	if (read_hex(content, SLICE("X-Mozilla-Status"), &mozilla) &&
		(is_thunderbird || !header_find(content, SLICE("Status"), &field))) {
		add_mozilla(arena, &flags, content, mozilla);
		return (struct mbox_state){
			buf_as_slice(&flags), is_thunderbird && (mozilla & MOZILLA_EXPUNGED)};
	}
	while (header_next(&content, &field)) {
		if (is_named(&field, "Status") || is_named(&field, "X-Status"))
			add_letters(&flags, field.value);
		else if (is_named(&field, "X-Keywords"))
			add_labels(arena, &flags, field.value, ' ');
		else if (is_named(&field, "X-Label"))
			add_labels(arena, &flags, field.value, ',');
	}
	return (struct mbox_state){buf_as_slice(&flags)};
}

bool mbox_is_pseudo_message(struct slice content)
{
	struct header_field field;
	return header_find(content, SLICE("X-IMAP"), &field) &&
	       header_find(content, SLICE("Subject"), &field) &&
	       slice_find(field.value, SLICE("FOLDER INTERNAL DATA")) < field.value.len;
}

static bool is_state_field(const struct header_field *field)
{
	static const char *const names[] = {"Status", "X-Status", "X-Keywords", "X-Label", "X-UID",
		"X-IMAP", "X-IMAPbase", "Content-Length", "X-Mozilla-Status", "X-Mozilla-Status2",
		"X-Mozilla-Keys"};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (is_named(field, names[i]))
			return true;
	return false;
}

void mbox_identity(struct slice content, uint8_t ret_digest[static SHA256_SIZE])
{
	struct sha256 *state = sha256_new();
	struct header_field field;
	struct slice rest = content;
	while (header_next(&rest, &field)) {
		/* mutt adds Lines, and mbsync X-TUID, when they store a message. */
		if (!is_state_field(&field) && !is_named(&field, "X-Gmail-Labels") &&
			!is_named(&field, "Lines") && !is_named(&field, "X-TUID"))
			sha256_add(state, field.raw);
		content = rest;
	}
	sha256_add(state, content);
	sha256_end(state, ret_digest);
}

static void print_field(struct buf *out, const char *name, struct slice value)
{
	if (value.len)
		buf_printf(out, "%s: " SLICE_FMT "\r\n", name, SLICE_ARG(value));
}

struct slice mbox_with_flags(
	struct arena *arena, struct slice content, struct slice flags, struct slice imap_base)
{
	struct buf out = buf_in(arena);
	struct buf status = buf_in(arena);
	struct buf keywords = buf_in(arena);
	struct header_field field;
	struct slice name;
	for (struct slice rest = content; header_next(&rest, &field); content = rest)
		if (!is_state_field(&field))
			buf_append(&out, field.raw);
	if (out.len && AT(out, out.len - 1) != '\n')
		buf_append(&out, SLICE("\r\n"));
	/* The first letter, R, belongs in Status. */
	for (size_t i = 1; i < ARRAY_SIZE(letters); i++)
		if (flag_list_has(flags, letters[i].name))
			buf_append_char(&status, letters[i].letter);
	for (struct slice rest = flags; flag_list_next(&rest, &name);)
		if (keyword_is_valid(name))
			flag_list_add(&keywords, name);
	print_field(&out, "X-IMAPbase", imap_base);
	print_field(
		&out, "Status", flag_list_has(flags, letters[0].name) ? SLICE("RO") : SLICE("O"));
	print_field(&out, "X-Status", buf_as_slice(&status));
	print_field(&out, "X-Keywords", buf_as_slice(&keywords));
	buf_append(&out, content);
	return buf_as_slice(&out);
}
