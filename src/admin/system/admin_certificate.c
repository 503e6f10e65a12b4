/* The routes that list the names which the certificates should cover, reload the certificates, and
 * publish a challenge. */

#include "admin/admin_private.h"
#include "admin/admin_acme.h"
#include "mail/store/store.h"
#include "mta/mailauth/domain_dns.h"
#include "net/certificate.h"
#include "net/net.h"
#include "storage/cluster/challenges.h"

#define DOMAINS_PAGE 1000

/* These names are in the order of their enums. */
const char *const admin_certificate_states[] = {"ok", "expiring", "self_signed", "missing", NULL};
static const char *const statuses[] = {"ok", "missing", "different", "lookup_failed", NULL};

static const struct admin_field name_fields[] = {
	{"name", ADMIN_TEXT, "A host name"},
	{"certificate", ADMIN_TEXT, "The state of the certificate that is served for it",
		.choices = admin_certificate_states},
	{"dns", ADMIN_TEXT,
		"Whether it has an address of the first name or, with acme.listen, of the shared "
		"one",
		.choices = statuses},
	{"expires_us", ADMIN_TIME, "When that certificate expires", ADMIN_NULLABLE},
	{0},
};
static const struct admin_field names_fields[] = {
	{"names", ADMIN_LIST, "The server's own name first", .fields = name_fields}, {0}};

static const struct admin_field challenge_fields[] = {
	{"response", ADMIN_TEXT, "The key authorization, TOKEN.THUMBPRINT", 0, 1, 511}, {0}};

/* Only the first two names, which are the server's own, can occur again, so only they are checked
 * for duplicates. */
static void add_name(
	struct op *op, struct slice **inout_names, size_t *inout_count, struct slice name)
{
	struct slice *names = *inout_names;
	size_t count = *inout_count;
	for (size_t i = 0; i < MIN_OF(count, 2); i++)
		if (slice_equal(names[i], name))
			return;
	if (name.len)
		*ARENA_PUSH(&op->arena, names, count) = name;
	*inout_names = names;
	*inout_count = count;
}

static struct error *find_names(
	struct admin_request *request, struct slice **ret_names, size_t *ret_count)
{
	struct op *op = &request->op;
	const struct client_setup *clients = request->context->clients;
	struct list_part part = {.limit = DOMAINS_PAGE};
	struct slice own;
	struct error *err = domain_normalise(op, slice_from_cstr(net_server_name()), &own);
	if (err)
		return op_wrap(op, err, "server.name must be a host name");
	add_name(op, ret_names, ret_count, own);
	add_name(op, ret_names, ret_count, clients->host);
	do {
		struct domain_info *domains;
		size_t count;
		part.after = part.last;
		TRY(domain_list(op, request->context->accounts, &part, &domains, &count));
		for (size_t i = 0; i < count; i++) {
			struct slice more[CLIENT_NAMES_MAX];
			size_t more_count =
				client_setup_names(&op->arena, clients, domains[i].name, more);
			for (size_t k = 0; k < more_count; k++)
				add_name(op, ret_names, ret_count, more[k]);
		}
	} while (part.has_more);
	return NULL;
}

static struct error *list_names(struct admin_request *request)
{
	struct slice *names = NULL;
	size_t count = 0;
	TRY(find_names(request, &names, &count));
	enum record_status *found = ARENA_ARRAY(&request->op.arena, enum record_status, count);
	/* With acme.listen, the name that all nodes share need not resolve to this node. It may
	 * lead to a load balancer, because every node answers challenges. */
	const bool has_shared_name = acme_is_served() && count > 1 &&
				     slice_equal(names[1], request->context->clients->host);
	const struct error *err = host_names_check(&request->op, request->context->resolver, names,
		count, has_shared_name ? 2 : 1, found);
	if (err)
		request->warning = err->message;
	json_t *list = json_array();
	for (size_t i = 0; i < count; i++) {
		struct certificate_info info = net_certificate_for(request->context->net, names[i]);
		json_array_append_new(
			list, json_pack("{s:o, s:s, s:s, s:o?}", "name", admin_json_text(names[i]),
				      "certificate", admin_certificate_states[info.state], "dns",
				      statuses[found[i]], "expires_us",
				      info.end_us ? json_integer((json_int_t)info.end_us) : NULL));
	}
	request->answer = json_pack("{s:o}", "names", list);
	return NULL;
}

static struct error *post_challenge(struct admin_request *request)
{
	return challenge_put(&request->op, mail_store_engine(request->context->store),
		admin_text_field(request, "response"));
}

static struct error *reload(struct admin_request *request)
{
	return error_reclassify(
		net_reload_certificates(&request->op, request->context->net), ERR_INVALID);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/certificate", ADMIN_READ, ADMIN_SERVER, 200, list_names, "Lists the names that the certificates should cover, with the state of each", NULL, NULL, names_fields},
	{"POST", "v1/certificate/reload", ADMIN_ADMIN, ADMIN_SERVER, 204, reload, "Makes this node read its certificates and keys again; after an error it keeps the old ones"},
	{"POST", "v1/certificate/challenges", ADMIN_ADMIN, ADMIN_SERVER, 204, post_challenge, "Makes every node answer a certificate challenge at acme.listen", NULL, challenge_fields, NULL},
};
/* clang-format on */
const struct admin_routes admin_certificate_routes = ADMIN_ROUTES(routes);
