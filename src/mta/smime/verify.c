/* Finds a message's signature and the bytes that it covers, and has a confined child check them. */

#include <openssl/crypto.h>

#include "base/ascii.h"
#include "base/buf.h"
#include "base/ca_file.h"
#include "base/clock.h"
#include "base/confined/parser.h"
#include "base/log.h"
#include "base/sync.h"
#include "base/text_file.h"
#include "format/header.h"
#include "format/mime_field.h"
#include "format/sieve/message.h"
#include "format/text/charset.h"
#include "mta/smime/internal.h"

#define MESSAGE_MAX MIB(128)
#define DETACHED_MAX MIB(1)
#define CA_FILE_MAX MIB(4)
#define CHILDREN_MAX 4
#define TURN_WAIT_NS (10 * NS_PER_S)

const char *const smime_result_names[] = {
	"none", "pass", "fail", "untrusted", "mismatch", "temperror", NULL};

/* ---- Finding the signature ---- */

/* Returns NULL unless exactly one field has this name. Mail programs disagree about which of
 * several fields counts. */
static struct view_field *only_field(struct message_view *view, struct slice name)
{
	struct view_field *field = view_find(view_header(view), name, NULL);
	return field && !view_find(view_header(view), name, field) && !view->is_incomplete ? field
											   : NULL;
}

struct slice smime_author(struct arena *arena, struct slice message)
{
	struct message_view view = message_view_of(arena, message);
	struct view_field *from = only_field(&view, SLICE("From"));
	const struct view_address *addresses;
	return from && view_addresses(&view, from, &addresses) == 1 && addresses->domain.len
		       ? addresses->all
		       : SLICE_NONE;
}

static bool has_type(const struct mime_part *part, const char *type, const char *subtype)
{
	struct slice own = part->subtype;
	if (slice_starts_with_nocase(own, SLICE("x-")))
		own = slice_from(own, 2);
	return slice_equal_nocase(part->type, slice_from_cstr(type)) &&
	       slice_equal_nocase(own, slice_from_cstr(subtype));
}

/* The first part, up to the line break before the second boundary (RFC 1847 2.1). */
static struct slice signed_bytes(
	struct arena *arena, const struct mime_part *root, struct slice message)
{
	struct slice bytes = slice_range(
		message, root->first_child->header_start, root->last_child->header_start - 1);
	size_t end = bytes.len;
	while (end && AT(bytes, --end) != '\n')
		;
	bytes = slice_range(bytes, 0, end);
	if (slice_ends_with(bytes, SLICE("\r")))
		return slice_range(bytes, 0, bytes.len - 1);
	/* The message has the line ends of a Unix file, but CRLF was signed. */
	struct buf out = buf_in(arena);
	for (size_t i = 0; i < bytes.len; i++) {
		if (AT(bytes, i) == '\n' && (!i || AT(bytes, i - 1) != '\r'))
			buf_append_char(&out, '\r');
		buf_append_char(&out, AT(bytes, i));
	}
	return buf_as_slice(&out);
}

static bool claims_signature(struct arena *arena, const struct mime_part *root)
{
	if (has_type(root, "application", "pkcs7-mime")) {
		struct slice kind = view_parameter(arena, root->parameters, SLICE("smime-type"));
		return !kind.len || slice_equal_nocase(kind, SLICE("signed-data"));
	}
	struct slice protocol = view_parameter(arena, root->parameters, SLICE("protocol"));
	return has_type(root, "multipart", "signed") &&
	       (slice_equal_nocase(protocol, SLICE("application/pkcs7-signature")) ||
		       slice_equal_nocase(protocol, SLICE("application/x-pkcs7-signature")));
}

static struct smime_verdict failure(const char *reason)
{
	return (struct smime_verdict){SMIME_FAIL, slice_from_cstr(reason)};
}

struct smime_verdict signed_message_find(
	struct arena *arena, struct slice message, struct signed_message *ret_signed)
{
	struct slice header = slice_range(message, 0, header_length(message));
	struct message_view view = message_view_of(arena, header);
	/* Most mail is not signed, and its body is not scanned. */
	if (!claims_signature(arena, mime_scan(arena, header)))
		return (struct smime_verdict){SMIME_NONE};
	if (message.len > MESSAGE_MAX)
		return failure("the message is too large");
	if (!only_field(&view, SLICE("Content-Type")))
		return failure("the message has several Content-Type fields");
	const struct mime_part *root = mime_scan(arena, message), *last = root->last_child;
	*ret_signed = (struct signed_message){.author = smime_author(arena, header)};
	if (has_type(root, "application", "pkcs7-mime")) {
		ret_signed->signature = mime_decoded_body(arena, root, message);
		return (struct smime_verdict){SMIME_UNCHECKED};
	}
	if (root->child_count != 2 || !has_type(last, "application", "pkcs7-signature"))
		return failure("the message is not one part and its signature");
	if (last->body_end - last->body_start > DETACHED_MAX)
		return failure("the signature is too large");
	ret_signed->is_detached = true;
	ret_signed->signature = mime_decoded_body(arena, last, message);
	ret_signed->content = signed_bytes(arena, root, message);
	return (struct smime_verdict){SMIME_UNCHECKED};
}

/* ---- The child ---- */

static struct error *check_input(struct op *op, struct slice input, struct slice *ret_output)
{
	struct reader reader = reader_of(input);
	struct signed_message message = {.is_detached = reader_u8(&reader)};
	struct buf out = buf_in(&op->arena);
	int64_t now_s = (int64_t)reader_u64(&reader);
	message.author = reader_slice(&reader);
	struct slice authorities = reader_slice(&reader);
	message.signature = reader_slice(&reader);
	message.content = reader.rest;
	if (reader.failed || !OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL))
		return op_fail(op, ERR_INTERNAL, "cannot begin the check");
	struct smime_verdict verdict = cms_check(&op->arena, &message, authorities, now_s);
	buf_u8(&out, (uint8_t)verdict.result);
	buf_u8(&out, verdict.lacks_crl);
	buf_append(&out, verdict.detail);
	*ret_output = buf_as_slice(&out);
	return NULL;
}

CONFINED_PARSER(smime_child, "holdfast-smime", check_input);

/* ---- The parent ---- */

static struct {
	struct mutex lock;
	struct condition has_room;
	bool is_ready;
	unsigned count;
} children = {.lock = MUTEX_INIT};

static bool take_turn(const struct op *op)
{
	uint64_t until_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op) / 2, TURN_WAIT_NS);
	AUTO_LOCK(&children.lock);
	if (!children.is_ready)
		condition_init(&children.has_room);
	children.is_ready = true;
	for (bool may_wait = true; may_wait && children.count == CHILDREN_MAX;)
		may_wait = condition_wait_until(&children.has_room, &children.lock, until_ns);
	if (children.count == CHILDREN_MAX)
		return false;
	children.count++;
	return true;
}

static void end_turn(void)
{
	AUTO_LOCK(&children.lock);
	children.count--;
	condition_signal(&children.has_room);
}

static bool is_printable(struct slice text)
{
	return text.len <= SMIME_DETAIL_MAX && !ascii_has_control(text) && utf8_is_valid(text);
}

/* ERR_INVALID: the message is at fault. */
static struct error *ask_child(
	struct op *op, const struct signed_message *message, struct smime_verdict *ret_verdict)
{
	struct buf start = buf_in(&op->arena);
	struct confined_result result;
	struct slice authorities;
	TRY(error_reclassify(text_file_read(op, ca_file_current(smime_config.ca_file), CA_FILE_MAX,
				     &authorities),
		ERR_UNAVAILABLE));
	buf_u8(&start, message->is_detached);
	buf_u64(&start, clock_realtime_us() / US_PER_S);
	buf_slice(&start, message->author);
	buf_slice(&start, authorities);
	buf_varint(&start, message->signature.len);
	const struct slice pieces[] = {buf_as_slice(&start), message->signature, message->content};
	if (!take_turn(op))
		return op_fail(op, ERR_UNAVAILABLE, "too much signed mail has arrived at once");
	struct error *err = confined_run(op, &smime_child, pieces, ARRAY_SIZE(pieces), &result);
	end_turn();
	TRY(err);
	if (result.is_refusal)
		return op_fail(op, ERR_UNAVAILABLE, "the child process cannot begin the check");
	struct reader reader = reader_of(result.bytes);
	uint8_t number = reader_u8(&reader);
	const bool lacks_crl = reader_u8(&reader);
	if (reader.failed || number > SMIME_TEMPERROR || !is_printable(reader.rest))
		return op_fail(op, ERR_INVALID, "the result of the check is malformed");
	if (number == SMIME_TEMPERROR)
		return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(reader.rest));
	*ret_verdict = (struct smime_verdict){(enum smime_result)number, reader.rest, lacks_crl};
	return NULL;
}

struct smime_verdict smime_verify(struct op *op, struct slice message)
{
	AUTO_OP(work, "smime");
	struct signed_message found;
	work.deadline_ns = op->deadline_ns;
	struct smime_verdict verdict = signed_message_find(&work.arena, message, &found);
	struct error *err =
		verdict.result == SMIME_UNCHECKED ? ask_child(&work, &found, &verdict) : NULL;
	if (!err)
		return (struct smime_verdict){
			verdict.result, arena_dup(&op->arena, verdict.detail), verdict.lacks_crl};
	log_warn(op, "smime-not-checked", FIELD_ERROR(op, err));
	return err->kind == ERR_INVALID ? failure("the signature cannot be parsed")
					: (struct smime_verdict){SMIME_TEMPERROR,
						  SLICE("the check was not possible")};
}
