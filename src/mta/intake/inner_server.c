#include "mta/intake/inner_server.h"

#include "format/address.h"
#include "format/header.h"
#include "mta/mailauth/authors.h"
#include "users/directory/tenants/hosted.h"

/* Is the name a domain whose mail is hosted here, or a subdomain of one? */
static struct error *is_local(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is)
{
	struct slice hosted = SLICE_NONE;
	struct error *err = name.len ? hosted_domain_of(op, accounts, name, &hosted) : NULL;
	*ret_is = !err && hosted.len;
	return err && err->kind != ERR_INVALID ? err : NULL;
}

static struct error *has_local_author(
	struct op *op, struct accounts *accounts, struct slice content, bool *ret_has)
{
	const struct split_message message = message_split(&op->arena, content);
	const struct authors authors = authors_find(op, &message);
	*ret_has = authors.is_incomplete;
	for (size_t i = 0; i < authors.count && !*ret_has; i++)
		TRY(is_local(op, accounts, authors.domains[i], ret_has));
	return NULL;
}

/* Could the inner server give the mail another author? Postfix adds its own domain to an address
 * that has none. It also ends the header at a malformed line, and then fills in a missing From
 * field with the envelope sender. */
static bool author_could_change(struct arena *arena, struct slice content)
{
	struct header_field field;
	bool has_author = false;
	while (header_next(&content, &field)) {
		const bool is_from = slice_equal_nocase(field.name, SLICE("From"));
		if (!field.name.len || (is_from && !authors_are_qualified(arena, field.value)))
			return true;
		has_author |= is_from;
	}
	return !has_author;
}

struct error *inner_server_needs_field(
	struct op *op, struct accounts *accounts, const struct delivery_mail *mail, bool *ret_needs)
{
	struct header_field field;
	const bool is_trusted = mail->flags & QUEUE_MAY_SIGN;
	*ret_needs = false;
	/* Mail from a trusted network needs no UNTRUSTED_FIELD, because that network could have any
	 * mail signed directly. */
	if (is_trusted && ID_IS_NIL(mail->submitter))
		return NULL;

	/* Submission puts a missing From field into `received_by_us`, and not into the content. */
	struct buf header = buf_in(&op->arena);
	buf_append(&header, mail->received_by_us);
	buf_append(&header, slice_range(mail->content, 0, header_length(mail->content)));
	*ret_needs = mail->has_unproven_author ||
		     author_could_change(&op->arena, buf_as_slice(&header)) ||
		     header_find(mail->content, SLICE(SIEVE_EDITED_FIELD), &field);
	if (*ret_needs || is_trusted || !header_find(mail->content, SLICE("List-Id"), &field))
		return NULL;

	/* The envelope sender selects the DKIM key for a list post whose author is not local. */
	bool is_sender_local, is_author_local;
	TRY(is_local(op, accounts, address_domain(mail->sender), &is_sender_local));
	TRY(has_local_author(op, accounts, mail->content, &is_author_local));
	*ret_needs = is_sender_local && !is_author_local;
	return NULL;
}

#define NO_DOMAIN SLICE("-")

/* The result is NO_DOMAIN unless From has exactly one domain. */
static struct slice author_domain(struct op *op, struct slice content)
{
	const struct split_message message = message_split(&op->arena, content);
	const struct authors authors = authors_find(op, &message);
	return authors.count == 1 && !authors.is_incomplete ? authors.domains[0] : NO_DOMAIN;
}

const char *inner_server_stranger_field(
	struct op *op, unsigned flags, bool is_from_tenant, struct slice content)
{
	struct header_field field;
	if (flags & QUEUE_MAY_SIGN && !is_from_tenant &&
		!header_find(content, SLICE(STRANGER_FIELD), &field))
		return "";
	return arena_printf(&op->arena, STRANGER_FIELD ": " SLICE_FMT "\r\n",
		SLICE_ARG(author_domain(op, content)));
}

/* A list manager may replace the author by the list's address, so that the post passes DMARC. */
static bool is_author_replaced(struct op *op, struct slice content, struct slice domain_before)
{
	struct header_field list, from;
	struct address_list authors = {0};
	const struct slice domain = author_domain(op, content);
	if (slice_equal(domain, NO_DOMAIN))
		return true;
	if (slice_equal(domain, domain_before))
		return false;
	if (header_find(content, SLICE(RELAYED_TO_FIELD), &list) &&
		header_find(content, SLICE("From"), &from))
		address_list_parse(&op->arena, from.value, &authors);
	return authors.count != 1 ||
	       !slice_equal_nocase(slice_trim(list.value),
		       slice_printf(&op->arena, SLICE_FMT "@" SLICE_FMT,
			       SLICE_ARG(authors.items->local), SLICE_ARG(authors.items->host)));
}

struct error *inner_server_check_return(
	struct op *op, struct accounts *accounts, struct delivery_mail *mail, bool *ret_may_sign)
{
	struct header_field field;
	bool is_forged = false;
	const bool is_untrusted = header_find(mail->content, SLICE(UNTRUSTED_FIELD), &field);
	mail->is_from_stranger = ID_IS_NIL(mail->submitter) &&
				 header_find(mail->content, SLICE(STRANGER_FIELD), &field);
	if (is_untrusted || (mail->is_from_stranger &&
				    is_author_replaced(op, mail->content, slice_trim(field.value))))
		TRY(has_local_author(op, accounts, mail->content, &is_forged));
	if (is_forged)
		mail->flags |= QUEUE_IS_JUNK | QUEUE_HAS_FORGED_AUTHOR;
	*ret_may_sign = !is_untrusted && !is_forged;
	return NULL;
}
