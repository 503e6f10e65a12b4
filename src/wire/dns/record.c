/* Decodes the data of one DNS record. */

#include "wire/dns/record.h"

#include "base/buf.h"

#define LABEL_MAX 63
#define NAME_TEXT_MAX 253
#define NAME_WIRE_MAX 255

static bool is_name_char(char c)
{
	return c >= ' ' && c <= '~' && c != '\\' && c != '.';
}

bool dns_name_is_valid(struct slice name)
{
	if (slice_ends_with(name, SLICE(".")))
		name.len--;
	if (!name.len || name.len > NAME_TEXT_MAX)
		return false;
	struct slice label;
	while (slice_split(&name, '.', &label)) {
		if (!label.len || label.len > LABEL_MAX)
			return false;
		for (size_t i = 0; i < label.len; i++)
			if (!is_name_char(AT(label, i)))
				return false;
	}
	return true;
}

static bool read_name(struct reader *reader, struct buf *out)
{
	if (reader->rest.len > NAME_WIRE_MAX)
		return false;
	for (uint8_t length; (length = reader_u8(reader));) {
		struct slice label = reader_bytes(reader, length);
		if (length > LABEL_MAX)
			return false;
		if (out->len)
			buf_append_char(out, '.');
		for (size_t i = 0; i < label.len; i++)
			if (is_name_char(AT(label, i)))
				buf_append_char(out, AT(label, i));
			else
				buf_printf(out, "\\%03u", (uint8_t)AT(label, i));
	}
	return reader_is_complete(reader);
}

bool dns_record_parse(
	struct arena *arena, enum dns_type type, struct slice data, struct dns_record *ret_record)
{
	struct reader reader = reader_of(data);
	struct buf out = buf_in(arena);
	bool is_valid = false;
	*ret_record = (struct dns_record){0};
	switch (type) {
	case DNS_A:
	case DNS_AAAA:
		is_valid = data.len == (type == DNS_A ? 4 : 16);
		buf_append(&out, data);
		break;
	case DNS_TLSA:
		/* A truncated TLSA record is unusable, but does not fail the lookup. */
		is_valid = true;
		buf_append(&out, data);
		break;
	case DNS_MX:
		ret_record->preference = reader_u16(&reader);
		is_valid = read_name(&reader, &out);
		break;
	case DNS_SRV:
		ret_record->preference = reader_u16(&reader);
		(void)reader_u16(&reader); /* the weight */
		ret_record->port = reader_u16(&reader);
		is_valid = read_name(&reader, &out);
		break;
	case DNS_CNAME:
	case DNS_PTR:
		is_valid = read_name(&reader, &out);
		break;
	case DNS_TXT:
		while (reader.rest.len && !reader.failed)
			buf_append(&out, reader_bytes(&reader, reader_u8(&reader)));
		is_valid = !reader.failed;
		break;
	}
	ret_record->data = out.len ? buf_as_slice(&out) : SLICE("");
	return is_valid;
}
