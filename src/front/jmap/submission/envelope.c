/* Converts between an Envelope object and SMTP's form, and derives one from a message. */

#include "base/ascii.h"
#include "base/hex.h"
#include "mta/envelope/smtp_path.h"
#include "front/jmap/submission/internal.h"

/* JSON has the values of these parameters without their xtext encoding (RFC 3461 4). */
static bool is_xtext_parameter(struct slice name)
{
	return slice_equal_nocase(name, SLICE("ENVID")) ||
	       slice_equal_nocase(name, SLICE("ORCPT")) || slice_equal_nocase(name, SLICE("AUTH"));
}

/* ---- From JSON ---- */

/* Returns false if the text needs xtext encoding, but the parameter does not allow it. */
static bool put_word(struct buf *out, struct slice text, bool is_xtext)
{
	if (is_xtext)
		xtext_encode(out, text);
	else if (ascii_all_visible(text) && slice_find_char(text, '=') == text.len)
		buf_append(out, text);
	else
		return false;
	return text.len > 0;
}

static bool put_parameter(struct buf *out, struct slice name, const json_t *value)
{
	if (out->len)
		buf_append_char(out, ' ');
	if (!put_word(out, name, false))
		return false;
	if (json_is_null(value))
		return true;
	buf_append_char(out, '=');
	if (!json_is_integer(value))
		return put_word(out, json_slice(value), is_xtext_parameter(name));
	buf_printf(out, "%lld", (long long)json_integer_value(value));
	return true;
}

static struct error *read_address(
	struct jmap_call *call, const json_t *object, struct submission_address *ret_address)
{
	const json_t *email = jmap_member(object, "email");
	json_t *parameters = jmap_member(object, "parameters"), *value;
	struct buf text = buf_in(&call->op->arena);
	const char *name;
	if (!json_is_string(email) || (parameters && !json_is_object(parameters)))
		return jmap_fail_property(
			call, "envelope", "mailFrom and each rcptTo must be an Address object");
	json_object_foreach (parameters, name, value)
		if (!put_parameter(&text, slice_from_cstr(name), value))
			return jmap_fail_property(call, "envelope", "Invalid parameter %s", name);
	*ret_address = (struct submission_address){json_slice(email), buf_as_slice(&text)};
	return NULL;
}

/* Only the domain is compared without case (RFC 5321 2.4). */
static void add_unless_seen(struct arena *arena, json_t *seen, struct submission_record *record,
	struct submission_address given)
{
	char *key = arena_printf(arena, SLICE_FMT, SLICE_ARG(given.address));
	for (char *c = strrchr(key, '@'); c && *c; c++)
		*c = ascii_lower(*c);
	if (json_object_get(seen, key))
		return;
	json_object_set_new_nocheck(seen, key, json_true());
	record->recipients[record->recipient_count++].given = given;
}

struct error *jmap_envelope_read(
	struct jmap_call *call, json_t *envelope, struct submission_record *record)
{
	const json_t *recipients = jmap_member(envelope, "rcptTo");
	json_auto_t *seen = json_object();
	if (!json_is_array(recipients))
		return jmap_fail_property(call, "envelope", "rcptTo must be an array");
	TRY(read_address(call, jmap_member(envelope, "mailFrom"), &record->sender));
	record->recipients = ARENA_ARRAY(
		&call->op->arena, struct submission_recipient, json_array_size(recipients) + 1);
	for (size_t i = 0; i < json_array_size(recipients); i++) {
		struct submission_address given;
		TRY(read_address(call, json_array_get(recipients, i), &given));
		add_unless_seen(&call->op->arena, seen, record, given);
	}
	return NULL;
}

/* ---- From the message ---- */

static struct error *derive_sender(struct jmap_call *call, struct slice content,
	const struct identity *identity, struct slice *ret_sender)
{
	struct buf found = buf_in(&call->op->arena);
	submit_header_addresses(&found, content, "Sender");
	const char *property = found.len ? "sender" : "from";
	if (!found.len)
		submit_header_addresses(&found, content, "From");
	const struct slice *addresses = (const struct slice *)(void *)found.ptr;
	size_t authors = 0;
	*ret_sender = identity->email;
	for (size_t i = 0; i < found.len / sizeof(*addresses); i++) {
		/* The parser splits "Doe, Ann <ann@example.org>" into a word and an address. */
		authors += slice_find_char(addresses[i], '@') < addresses[i].len;
		if (slice_equal_nocase(addresses[i], identity->email))
			*ret_sender = addresses[i];
	}
	if (authors <= 1)
		return NULL;
	struct error *err =
		jmap_fail(call, "invalidEmail", "%s has more than one address", property);
	jmap_put(call->failure_json, "properties", json_pack("[s]", property));
	return err;
}

struct error *jmap_envelope_derive(struct jmap_call *call, struct slice content,
	const struct identity *identity, struct submission_record *record)
{
	struct arena *arena = &call->op->arena;
	struct buf found = buf_in(arena);
	json_auto_t *seen = json_object();
	TRY(derive_sender(call, content, identity, &record->sender.address));
	submit_header_addresses(&found, content, "To");
	submit_header_addresses(&found, content, "Cc");
	submit_header_addresses(&found, content, "Bcc");
	const struct slice *addresses = (const struct slice *)(void *)found.ptr;
	size_t count = found.len / sizeof(*addresses);
	record->recipients = ARENA_ARRAY(arena, struct submission_recipient, count + 1);
	for (size_t i = 0; i < count; i++)
		add_unless_seen(
			arena, seen, record, (struct submission_address){.address = addresses[i]});
	return NULL;
}

/* ---- To JSON ---- */

static json_t *value_of(struct arena *arena, struct smtp_parameter parameter)
{
	struct slice text = parameter.value;
	if (!text.ptr)
		return json_null();
	const bool is_xtext = is_xtext_parameter(parameter.name) && smtp_is_xtext(text);
	return jmap_text(is_xtext ? xtext_decode(arena, text) : text);
}

static json_t *address_of(struct arena *arena, struct submission_address address)
{
	json_t *parameters = address.parameters.len ? json_object() : json_null();
	struct smtp_parameter parameter;
	while (smtp_next_parameter(&address.parameters, &parameter))
		jmap_put(parameters, arena_cstr(arena, parameter.name), value_of(arena, parameter));
	return json_pack("{so so}", "email", jmap_text(address.address), "parameters", parameters);
}

json_t *jmap_envelope_of(struct arena *arena, const struct submission_record *record)
{
	json_t *recipients = json_array();
	for (size_t i = 0; i < record->recipient_count; i++)
		jmap_add(recipients, address_of(arena, record->recipients[i].given));
	return json_pack(
		"{so so}", "mailFrom", address_of(arena, record->sender), "rcptTo", recipients);
}
