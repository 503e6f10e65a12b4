/* Chooses the domain that signs mail from a trusted network. No login vouches for that mail, and a
 * list manager there passes on what strangers wrote. */

#include "format/address.h"
#include "format/header.h"
#include "mta/mailauth/authors.h"
#include "mta/mailauth/signer_private.h"
#include "users/directory/tenants/hosted.h"
#include "users/directory/tenants/tenants.h"

/* The result is empty if the name is under no hosted domain, or is no domain name. */
static struct error *find_hosted(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_domain)
{
	*ret_domain = SLICE_NONE;
	struct error *err = name.len ? hosted_domain_of(op, accounts, name, ret_domain) : NULL;
	return err && err->kind != ERR_INVALID ? err : NULL;
}

struct error *signing_domain_choose(struct op *op, struct accounts *accounts, struct slice sender,
	struct slice message, struct slice *inout_domain)
{
	struct header_field field;
	struct slice of_author, of_sender;
	const bool is_list_post = header_find(
		slice_range(message, 0, header_length(message)), SLICE("List-Id"), &field);
	TRY(find_hosted(op, accounts, *inout_domain, &of_author));
	const bool is_exact = slice_equal(of_author, *inout_domain);
	if (is_exact && !is_list_post)
		return NULL;

	bool crosses_tenants = false, is_elsewhere = false;
	TRY(find_hosted(op, accounts, address_domain(sender), &of_sender));
	if (of_author.len && of_sender.len)
		TRY(tenants_differ(op, accounts, of_author, of_sender, &crosses_tenants));

	/* The key is that of From's nearest hosted domain. If From is under no hosted domain, a
	 * list post gets the key of the envelope sender's nearest one, and other mail gets none. */
	const struct slice chosen = of_author.len || !is_list_post ? of_author : of_sender;
	if (!is_exact)
		TRY(domain_is_elsewhere(op, accounts, chosen, &is_elsewhere));
	*inout_domain = crosses_tenants || is_elsewhere ? SLICE_NONE : chosen;
	return NULL;
}
