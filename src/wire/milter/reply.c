/* Parses the packets that a milter sends. */

#include "wire/milter/reply.h"

#include "base/ascii.h"
#include "base/buf.h"

#define FIELD_NAME_MAX 200
#define PARAMETERS_MAX 1000

static struct slice read_string(struct reader *reader)
{
	struct slice text = reader_bytes(reader, slice_find_char(reader->rest, '\0'));
	(void)reader_u8(reader);
	return text;
}

static bool is_field_name(struct slice name)
{
	return name.len && name.len <= FIELD_NAME_MAX && ascii_all_visible(name) &&
	       slice_find_char(name, ':') == name.len;
}

/* ESMTP parameters may follow the address, and are ignored. */
static bool read_address(struct reader *reader, struct slice *ret_address)
{
	struct slice address = slice_trim(read_string(reader));
	if (address.len >= 2 && AT(address, 0) == '<' && AT(address, address.len - 1) == '>')
		address = slice_range(address, 1, address.len - 1);
	for (size_t i = 0; i < address.len; i++)
		if ((uint8_t)AT(address, i) < ' ' || strchr("<>\x7f", AT(address, i)))
			return false;
	*ret_address = address;
	return !reader->failed && reader->rest.len <= PARAMETERS_MAX &&
	       address.len <= MILTER_ADDRESS_MAX;
}

static bool is_refusal(struct slice text)
{
	return text.len >= 3 && (AT(text, 0) == '4' || AT(text, 0) == '5') &&
	       ascii_is_digit(AT(text, 1)) && ascii_is_digit(AT(text, 2)) &&
	       (text.len == 3 || AT(text, 3) == ' ' || AT(text, 3) == '-');
}

static bool parse_modification(struct reader *reader, struct milter_reply *reply)
{
	int code = reply->code;
	reply->is_modification = true;
	switch (code) {
	case MILTER_ADD_RECIPIENT:
	case MILTER_ADD_RECIPIENT_WITH_PARAMETERS:
	case MILTER_DELETE_RECIPIENT:
		return read_address(reader, &reply->value) && reply->value.len;
	case MILTER_CHANGE_SENDER:
		return read_address(reader, &reply->value);
	case MILTER_ADD_HEADER:
	case MILTER_INSERT_HEADER:
	case MILTER_CHANGE_HEADER:
		reply->index = code == MILTER_ADD_HEADER ? 0 : reader_u32(reader);
		reply->name = read_string(reader);
		reply->value = read_string(reader);
		return reader_is_complete(reader) && is_field_name(reply->name);
	case MILTER_REPLACE_BODY:
		reply->value = reader->rest;
		return true;
	case MILTER_QUARANTINE:
		reply->value = read_string(reader);
		return reader_is_complete(reader);
	default:
		return false;
	}
}

bool milter_reply_parse(struct slice packet, struct milter_reply *ret_reply)
{
	struct reader reader = reader_of(packet);
	int code = reader_u8(&reader);
	*ret_reply = (struct milter_reply){.code = (enum milter_code)code};
	switch (code) {
	case MILTER_OPTIONS:
		ret_reply->version = reader_u32(&reader);
		(void)reader_u32(&reader); /* the actions that it may use; all are allowed */
		ret_reply->protocol = reader_u32(&reader);
		/* Lists of macros may follow. A milter always gets all that there are. */
		return !reader.failed;
	case MILTER_PROGRESS:
	case MILTER_ACCEPT:
	case MILTER_CONTINUE:
	case MILTER_DISCARD:
	case MILTER_CONNECTION_FAIL:
	case MILTER_REJECT:
	case MILTER_SKIP:
	case MILTER_TEMPFAIL:
	case MILTER_SHUTDOWN:
		return reader_is_complete(&reader);
	case MILTER_REPLY_CODE:
		ret_reply->value = read_string(&reader);
		return reader_is_complete(&reader) && is_refusal(ret_reply->value);
	default:
		return parse_modification(&reader, ret_reply);
	}
}
