/* The routes for a domain's DKIM keys. No response contains a private key. */

#include "admin/mail/admin_dkim.h"

#include "mta/mailauth/crypto.h"
#include "mta/mailauth/domain_dns.h"
#include "mta/mailauth/keys.h"
#include "storage/engine/rows.h"
#include "storage/schema/dkim.h"
#include "mail/store/store.h"

#define SELECTOR(request) ((request)->parts[4])

/* These names are in the order of their enums. */
static const char *const algorithms[] = {"rsa", "ed25519", NULL};
static const char *const states[] = {"pending", "active", "retired", NULL};

static const struct admin_field key_fields[] = {
	{"selector", ADMIN_TEXT, "The selector"},
	{"algorithm", ADMIN_TEXT, "The key type", .choices = algorithms},
	{"bits", ADMIN_NUMBER, "The key size"},
	{"state", ADMIN_TEXT, "Only an active key signs", .choices = states},
	{"created_us", ADMIN_TIME, "Creation time"},
	{"changed_us", ADMIN_TIME, "When the key entered its state"},
	{"record_name", ADMIN_TEXT, "The name of the TXT record to publish"},
	{"record_value", ADMIN_TEXT, "The text of that record"},
	{"rotating", ADMIN_BOOL, "Present if the server activates the key after a day in DNS",
		ADMIN_OPTIONAL},
	{"published_us", ADMIN_TIME, "Since when DNS has shown such a key", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field keys_fields[] = {
	{"keys", ADMIN_LIST, "Sorted by selector", .fields = key_fields}, {0}};
static const struct admin_field new_key_fields[] = {
	{"selector", ADMIN_TEXT, "The selector; required with private_key", ADMIN_OPTIONAL, 1,
		DKIM_SELECTOR_MAX},
	{"algorithm", ADMIN_TEXT, "The type of key to generate; default rsa", ADMIN_OPTIONAL,
		.choices = algorithms},
	{"bits", ADMIN_NUMBER, "The size of the RSA key to generate; default 2048", ADMIN_OPTIONAL,
		DKIM_RSA_BITS_MIN, DKIM_RSA_BITS_MAX},
	{"private_key", ADMIN_TEXT, "An unencrypted PEM key to import instead of generating one",
		ADMIN_OPTIONAL, 1, 16384},
	{0},
};

static const struct admin_field force_query[] = {
	{"force", ADMIN_BOOL, "Activate the key even if DNS lacks it", ADMIN_OPTIONAL}, {0}};

static struct error *find_domain(struct admin_request *request, struct slice *ret_domain)
{
	return domain_normalise(&request->op, request->parts[2], ret_domain);
}

static json_t *key_json(struct arena *arena, struct slice domain, const struct dkim_key_info *info)
{
	const struct dkim_key *key = &info->key;
	return json_pack("{s:o, s:s, s:I, s:s, s:I, s:I, s:o, s:o, s:o*, s:o*}", "selector",
		admin_json_text(info->selector), "algorithm", dkim_algorithm_name(key->algorithm),
		"bits", (json_int_t)key->bits, "state", states[key->state], "created_us",
		(json_int_t)key->created_us, "changed_us", (json_int_t)key->changed_us,
		"record_name", admin_json_text(dkim_record_name(arena, info->selector, domain)),
		"record_value", admin_json_text(dkim_record_text(arena, key)), "rotating",
		key->rotates ? json_true() : NULL, "published_us",
		key->published_us ? json_integer((json_int_t)key->published_us) : NULL);
}

static struct error *list_keys(struct admin_request *request)
{
	struct slice domain;
	struct dkim_key_info *keys;
	size_t count;
	TRY(find_domain(request, &domain));
	TRY(dkim_keys_list(&request->op, request->context->signer, domain, &keys, &count));
	json_t *list = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, key_json(&request->op.arena, domain, &keys[i]));
	request->answer = json_pack("{s:o}", "keys", list);
	return NULL;
}

static struct error *add_key(struct admin_request *request)
{
	struct op *op = &request->op;
	struct slice algorithm = admin_text_field(request, "algorithm");
	struct slice pem = admin_text_field(request, "private_key");
	struct dkim_new_key wanted = {.selector = admin_text_field(request, "selector"),
		.pem = pem.len ? pem : SLICE_NONE,
		.algorithm = slice_equal(algorithm, SLICE("ed25519")) ? DKIM_ED25519 : DKIM_RSA,
		.bits = (unsigned)admin_number_field(request, "bits")};
	if (pem.len && (!wanted.selector.len || algorithm.len || wanted.bits))
		return op_fail(op, ERR_INVALID,
			"\"private_key\" requires \"selector\", and excludes \"algorithm\" and "
			"\"bits\"");
	struct slice domain;
	struct dkim_key_info key;
	TRY(find_domain(request, &domain));
	TRY(dkim_keys_add(op, request->context->signer, domain, &wanted, &key));
	request->answer = key_json(&op->arena, domain, &key);
	admin_made(request,
		arena_printf(&op->arena, "/v1/domains/" SLICE_FMT "/dkim/", SLICE_ARG(domain)),
		key.selector);
	return NULL;
}

static struct error *rotate_keys(struct admin_request *request)
{
	struct slice domain;
	TRY(find_domain(request, &domain));
	TRY(dkim_keys_rotate(&request->op, request->context->signer, domain));
	return admin_read_back(&request->op, list_keys(request));
}

static struct error *find_key(
	struct admin_request *request, struct slice *ret_domain, struct dkim_key_info *ret_key)
{
	struct dkim_key_info *keys;
	size_t count;
	TRY(find_domain(request, ret_domain));
	TRY(dkim_keys_list(&request->op, request->context->signer, *ret_domain, &keys, &count));
	for (size_t i = 0; i < count; i++) {
		if (slice_equal_nocase(keys[i].selector, SELECTOR(request))) {
			*ret_key = keys[i];
			return NULL;
		}
	}
	return op_fail(&request->op, ERR_NOT_FOUND, SLICE_FMT " has no DKIM key \"" SLICE_FMT "\"",
		SLICE_ARG(*ret_domain), SLICE_ARG(SELECTOR(request)));
}

static struct error *get_key(struct admin_request *request)
{
	struct slice domain;
	struct dkim_key_info info = {0};
	TRY(find_key(request, &domain, &info));
	request->answer = key_json(&request->op.arena, domain, &info);
	return NULL;
}

/* Refuses a key whose record is not published; a failed lookup gives only a warning. The key is
 * checked as if it were active, because the check allows a retired key's record to be absent. */
static struct error *require_published(
	struct admin_request *request, struct slice domain, struct dkim_key_info info)
{
	struct op *op = &request->op;
	struct domain_dns dns = {.domain = domain,
		.records = {{RECORD_DKIM, dkim_record_name(&op->arena, info.selector, domain),
			.key = &info.key}},
		.count = 1};
	info.key.state = DKIM_KEY_ACTIVE;
	domain_dns_check(op, request->context->resolver, &dns);
	if (dns.records[0].status == RECORD_LOOKUP_FAILED)
		request->warning = "DNS did not answer, so the key's record is not checked";
	else if (dns.records[0].status != RECORD_OK)
		return op_fail(op, ERR_INVALID,
			SLICE_FMT ": %s Publish the record first, or add --force",
			SLICE_ARG(dns.records[0].name), dns.records[0].explanation);
	return NULL;
}

static struct error *activate_key(struct admin_request *request)
{
	struct slice domain;
	struct dkim_key_info info = {0};
	TRY(find_key(request, &domain, &info));
	if (info.key.state != DKIM_KEY_ACTIVE &&
		!slice_equal(admin_argument(request, "force"), SLICE("true")))
		TRY(require_published(request, domain, info));
	return dkim_keys_activate(
		&request->op, request->context->signer, domain, SELECTOR(request));
}

static struct error *retire_key(struct admin_request *request)
{
	struct slice domain;
	TRY(find_domain(request, &domain));
	return dkim_keys_retire(&request->op, request->context->signer, domain, SELECTOR(request));
}

static struct error *remove_key(struct admin_request *request)
{
	struct slice domain;
	TRY(find_domain(request, &domain));
	return dkim_keys_remove(&request->op, request->context->signer, domain, SELECTOR(request));
}

static const struct admin_field private_key_fields[] = {
	{"private_key", ADMIN_TEXT, "PKCS #8, PEM"},
	{0},
};

/* No token may read a private key. A caller on the local socket can read the store anyway. */
static struct error *export_key(struct admin_request *request)
{
	struct op *op = &request->op;
	struct dkim_key key;
	struct slice domain;
	bool found;
	if (!request->is_local)
		return op_fail(op, ERR_NOT_FOUND, "only the control socket has this route");

	TRY(find_domain(request, &domain));
	TRY(rows_get(mail_store_engine(request->context->store), op, &dkim_key_table, domain,
		key_text_row(&op->arena, SELECTOR(request)), &dkim_key_row, &found, &key));
	if (!found)
		return op_fail(op, ERR_NOT_FOUND, "no such DKIM key; see holdfastctl dkim list");
	request->answer = json_pack("{s:o}", "private_key", admin_json_text(key.private_key));
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/domains/{domain}/dkim", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_keys, "Lists a domain's DKIM keys", NULL, NULL, keys_fields},
	{"POST", "v1/domains/{domain}/dkim", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, add_key, "Generates or imports a DKIM key; a domain's first key is active, later ones are pending", NULL, new_key_fields, key_fields},
	{"POST", "v1/domains/{domain}/dkim-rotation", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, rotate_keys, "Generates a successor for each active DKIM key, which signs once DNS has shown it for a day", NULL, NULL, keys_fields},
	{"GET", "v1/domains/{domain}/dkim/{selector}", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_key, "Shows one DKIM key", NULL, NULL, key_fields},
	{"POST", "v1/domains/{domain}/dkim/{selector}/export", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, export_key, "On the control socket only: returns the private key", NULL, NULL, private_key_fields},
	{"POST", "v1/domains/{domain}/dkim/{selector}/activate", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, activate_key, "Signs with this key, and retires the active key of the same algorithm; refused if DNS lacks the key", force_query, .waits_for_dns = true},
	{"POST", "v1/domains/{domain}/dkim/{selector}/retire", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, retire_key, "Stops signing with this key"},
	{"DELETE", "v1/domains/{domain}/dkim/{selector}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_key, "Deletes a DKIM key that is not active"},
};
/* clang-format on */
const struct admin_routes admin_dkim_routes = ADMIN_ROUTES(routes);
