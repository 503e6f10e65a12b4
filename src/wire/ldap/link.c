/* Connects to an LDAP server, binds and searches, with libldap's synchronous calls. TLS always
 * verifies the server's certificate, and referrals are never followed. A large search uses paged
 * results (RFC 2696), and long attribute lists from Active Directory are fetched range by range. A
 * failure of the connection or the server becomes ERR_UNAVAILABLE, and a refused search
 * ERR_DENIED. */

#include "wire/ldap/link.h"

#include <ldap.h>
#include <openldap.h>
#include <stdlib.h>

#include "base/ca_file.h"

#define SYSTEM_CA_FILE "/etc/ssl/certs/ca-certificates.crt"
#define ENTRIES_MAX 10000
/* Active Directory returns at most 1,000 entries to one request. */
#define PAGE_ENTRIES 500
#define RANGE_MARK SLICE(";range=")
#define MESSAGE_BYTES_MAX MIB(16)

struct ldap_link {
	LDAP *native;
	struct timeval timeout;
};

static char *copy(struct op *op, const char *text)
{
	return arena_cstr(&op->arena, slice_from_cstr(text));
}

/* The first call of libldap initialises it, which is not thread-safe. */
__attribute__((constructor)) static void start_library(void)
{
	int version;
	ldap_get_option(NULL, LDAP_OPT_PROTOCOL_VERSION, &version);
}

struct endpoint {
	const char *plain_url; /* ldap://HOST:PORT */
	bool is_ldaps;
};

static struct error *parse_url(struct op *op, const char *url, struct endpoint *ret_endpoint)
{
	LDAPURLDesc *parts = NULL;
	bool is_valid = ldap_url_parse(url, &parts) == LDAP_URL_SUCCESS && parts->lud_host &&
			*parts->lud_host && !(parts->lud_dn && *parts->lud_dn) &&
			parts->lud_port > 0 && parts->lud_port <= UINT16_MAX &&
			(!strcmp(parts->lud_scheme, "ldap") || !strcmp(parts->lud_scheme, "ldaps"));
	if (is_valid) {
		bool is_ipv6 = strchr(parts->lud_host, ':');
		ret_endpoint->is_ldaps = !strcmp(parts->lud_scheme, "ldaps");
		ret_endpoint->plain_url = arena_printf(&op->arena, "ldap://%s%s%s:%d",
			is_ipv6 ? "[" : "", parts->lud_host, is_ipv6 ? "]" : "", parts->lud_port);
	}
	ldap_free_urldesc(parts);
	if (!is_valid)
		return op_fail(op, ERR_INVALID,
			"\"%s\" is not of the form ldap://HOST[:PORT] or ldaps://HOST[:PORT]", url);
	return NULL;
}

struct error *ldap_link_check_url(struct op *op, const char *url)
{
	struct endpoint endpoint;
	return parse_url(op, url, &endpoint);
}

struct error *ldap_link_check_dn(struct op *op, const char *dn)
{
	LDAPDN parsed = NULL;
	int rc = ldap_str2dn(dn, &parsed, LDAP_DN_FORMAT_LDAP);
	ldap_dnfree(parsed);
	if (rc != LDAP_SUCCESS)
		return op_fail(op, ERR_INVALID, "\"%s\" is not a DN such as dc=example,dc=org", dn);
	return NULL;
}

struct error *ldap_link_check_filter(struct op *op, const char *filter)
{
	LDAP *native;
	struct berval encoded = {0};
	if (ldap_initialize(&native, NULL) != LDAP_SUCCESS)
		return op_fail(op, ERR_INTERNAL, "libldap cannot be initialised");
	/* This is libldap's only public way to parse a filter without a server. */
	int rc = ldap_create_assertion_control_value(
		native, arena_printf(&op->arena, "(!%s)", filter), &encoded);
	ldap_memfree(encoded.bv_val);
	ldap_unbind_ext(native, NULL, NULL);
	if (rc != LDAP_SUCCESS || *filter != '(')
		return op_fail(op, ERR_INVALID,
			"\"%s\" is not an LDAP filter such as (objectClass=person)", filter);
	return NULL;
}

static struct error *failure(struct op *op, struct ldap_link *link, int rc, const char *step)
{
	char *detail = NULL;
	bool is_broken = (rc < 0 && rc != LDAP_FILTER_ERROR) || rc == LDAP_BUSY ||
			 rc == LDAP_UNAVAILABLE || rc == LDAP_OTHER || rc == LDAP_OPERATIONS_ERROR;
	ldap_get_option(link->native, LDAP_OPT_DIAGNOSTIC_MESSAGE, (void *)&detail);
	struct error *err = op_fail(op, is_broken ? ERR_UNAVAILABLE : ERR_DENIED, "%s: %s%s%.200s",
		step, ldap_err2string(rc), detail && *detail ? ": " : "", detail ? detail : "");
	ldap_memfree(detail);
	return err;
}

/* These override ldap.conf. Following a referral would send passwords to other hosts. */
static bool set_options(struct ldap_link *link)
{
	const int version = LDAP_VERSION3, never = LDAP_DEREF_NEVER;
	LDAP *native = link->native;
	return !ldap_set_option(native, LDAP_OPT_PROTOCOL_VERSION, &version) &&
	       !ldap_set_option(native, LDAP_OPT_DEREF, &never) &&
	       !ldap_set_option(native, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) &&
	       !ldap_set_option(native, LDAP_OPT_RESTART, LDAP_OPT_ON) &&
	       !ldap_set_option(native, LDAP_OPT_NETWORK_TIMEOUT, &link->timeout) &&
	       !ldap_set_option(native, LDAP_OPT_TIMEOUT, &link->timeout);
}

static struct error *set_tls_options(struct op *op, LDAP *native, const char *ca_file)
{
	const int demand = LDAP_OPT_X_TLS_DEMAND, oldest = LDAP_OPT_X_TLS_PROTOCOL_TLS1_2;
	const int is_server = 0;
	if (ldap_set_option(native, LDAP_OPT_X_TLS_REQUIRE_CERT, &demand) ||
		ldap_set_option(native, LDAP_OPT_X_TLS_PROTOCOL_MIN, &oldest) ||
		ldap_set_option(native, LDAP_OPT_X_TLS_CACERTFILE, ca_file_current(ca_file)) ||
		ldap_set_option(native, LDAP_OPT_X_TLS_NEWCTX, &is_server))
		return op_fail(op, ERR_UNAVAILABLE, "cannot load CA certificates from %s", ca_file);
	return NULL;
}

/* libldap limits the time of a TLS handshake only in its asynchronous mode, but then tries only the
 * first address of a host. So this connects synchronously and switches the mode afterwards. */
static struct error *connect_socket(struct op *op, struct ldap_link *link)
{
	Sockbuf *socket;
	ber_len_t message_max = MESSAGE_BYTES_MAX;
	int rc = ldap_connect(link->native);
	if (rc != LDAP_SUCCESS)
		return op_fail(op, ERR_UNAVAILABLE, "cannot connect");
	if (ldap_get_option(link->native, LDAP_OPT_SOCKBUF, (void *)&socket) ||
		ber_sockbuf_ctrl(socket, LBER_SB_OPT_SET_NONBLOCK, socket) != 1 ||
		ber_sockbuf_ctrl(socket, LBER_SB_OPT_SET_MAX_INCOMING, &message_max) != 1 ||
		ldap_set_option(link->native, LDAP_OPT_CONNECT_ASYNC, LDAP_OPT_ON))
		return op_fail(op, ERR_UNAVAILABLE, "cannot set the options of the socket");
	return NULL;
}

static struct error *start(struct op *op, struct ldap_link *link, const struct endpoint *endpoint,
	const struct ldap_link_options *options)
{
	if (ldap_initialize(&link->native, endpoint->plain_url) || !set_options(link))
		return op_fail(op, ERR_UNAVAILABLE, "libldap cannot be initialised");
	TRY(connect_socket(op, link));
	if (!endpoint->is_ldaps && !options->start_tls)
		return NULL;
	TRY(set_tls_options(
		op, link->native, options->ca_file ? options->ca_file : SYSTEM_CA_FILE));
	int rc = endpoint->is_ldaps ? ldap_install_tls(link->native)
				    : ldap_start_tls_s(link->native, NULL, NULL);
	if (rc == LDAP_SUCCESS)
		return NULL;
	return op_fail(op, ERR_UNAVAILABLE, "%s",
		failure(op, link, rc, "TLS failed, or the certificate is not trusted for this host")
			->message);
}

struct error *ldap_link_open(struct op *op, const char *url,
	const struct ldap_link_options *options, struct ldap_link **ret_link)
{
	struct endpoint endpoint;
	TRY(parse_url(op, url, &endpoint));
	struct ldap_link *link = HEAP_NEW(struct ldap_link);
	link->timeout = (struct timeval){.tv_sec = (time_t)(options->timeout_ms / 1000),
		.tv_usec = (suseconds_t)(options->timeout_ms % 1000 * 1000)};
	struct error *err = start(op, link, &endpoint, options);
	if (err)
		ldap_link_close(link);
	else
		*ret_link = link;
	return err;
}

void ldap_link_close(struct ldap_link *link)
{
	if (link && link->native)
		ldap_unbind_ext(link->native, NULL, NULL);
	free(link);
}

/* Returns true if the result refuses this user's bind. Servers report a locked or inactive account
 * also as LDAP_CONSTRAINT_VIOLATION or LDAP_UNWILLING_TO_PERFORM. */
static bool is_refusal_of_user(int rc)
{
	return rc == LDAP_INVALID_CREDENTIALS || rc == LDAP_INAPPROPRIATE_AUTH ||
	       rc == LDAP_NO_SUCH_OBJECT || rc == LDAP_CONSTRAINT_VIOLATION ||
	       rc == LDAP_UNWILLING_TO_PERFORM;
}

struct error *ldap_link_bind(struct op *op, struct ldap_link *link, struct slice dn,
	struct slice password, bool *ret_is_valid)
{
	*ret_is_valid = false;
	/* A server might end the password at a NUL. */
	if (!dn.len || !password.len || slice_find_char(password, '\0') < password.len)
		return NULL;
	struct berval secret = {.bv_len = password.len, .bv_val = (char *)password.ptr};
	int rc = ldap_sasl_bind_s(link->native, arena_cstr(&op->arena, dn), LDAP_SASL_SIMPLE,
		&secret, NULL, NULL, NULL);
	*ret_is_valid = rc == LDAP_SUCCESS;
	return *ret_is_valid || is_refusal_of_user(rc) ? NULL : failure(op, link, rc, "bind");
}

const char *ldap_link_refusal(struct op *op, struct ldap_link *link)
{
	int rc = LDAP_INVALID_CREDENTIALS;
	ldap_get_option(link->native, LDAP_OPT_RESULT_CODE, &rc);
	return failure(op, link, rc, "bind")->message;
}

static struct slice slice_of_berval(struct berval value)
{
	return slice_of(value.bv_val, value.bv_len);
}

/* Active Directory returns a long list in parts, named like "member;range=0-1499". The last part
 * ends in "*". */
struct range {
	struct slice attribute;
	uint32_t next; /* the index of the first value that is missing */
};

/* The values of one entry. */
struct values {
	struct buf pairs;
	struct range *pending;
	size_t pending_count;
};

static struct error *note_range(struct op *op, struct slice name, struct values *values)
{
	size_t mark = slice_find(name, RANGE_MARK);
	struct slice bounds = slice_from(name, mark + RANGE_MARK.len);
	uint32_t last;
	if (mark == name.len || slice_ends_with(bounds, SLICE("-*")))
		return NULL;
	if (!slice_parse_u32(slice_from(bounds, slice_find_char(bounds, '-') + 1), &last) ||
		last >= ENTRIES_MAX)
		return op_fail(op, ERR_DENIED,
			"the range " SLICE_FMT " is invalid or exceeds %d values", SLICE_ARG(name),
			ENTRIES_MAX);
	*ARENA_PUSH(&op->arena, values->pending, values->pending_count) =
		(struct range){arena_dup(&op->arena, slice_range(name, 0, mark)), last + 1};
	return NULL;
}

static struct error *read_values(struct op *op, struct ldap_link *link, LDAPMessage *entry,
	BerElement *ber, struct values *out)
{
	for (;;) {
		struct berval attribute, *values = NULL;
		int rc = ldap_get_attribute_ber(link->native, entry, ber, &attribute, &values);
		if (rc != LDAP_SUCCESS)
			return failure(op, link, rc, "read an entry");
		if (!attribute.bv_val)
			return NULL;
		struct slice name = slice_of_berval(attribute);
		for (size_t i = 0; values && values[i].bv_val; i++) {
			buf_slice(&out->pairs, slice_range(name, 0, slice_find(name, RANGE_MARK)));
			buf_slice(&out->pairs, slice_of_berval(values[i]));
		}
		ber_memfree(values);
		TRY(note_range(op, name, out));
	}
}

/* *ret_dn borrows from the entry. */
static struct error *read_entry(struct op *op, struct ldap_link *link, LDAPMessage *entry,
	struct slice *ret_dn, struct values *values)
{
	BerElement *ber = NULL;
	struct berval dn = {0};
	int rc = ldap_get_dn_ber(link->native, entry, &ber, &dn);
	struct error *err = rc == LDAP_SUCCESS ? read_values(op, link, entry, ber, values)
					       : failure(op, link, rc, "read an entry");
	ber_free(ber, 0);
	*ret_dn = slice_of_berval(dn);
	return err;
}

static struct error *read_range(struct op *op, struct ldap_link *link, struct slice dn,
	struct range range, struct values *values)
{
	char *attributes[] = {arena_printf(&op->arena, SLICE_FMT ";range=%u-*",
				      SLICE_ARG(range.attribute), range.next),
		NULL};
	LDAPMessage *response = NULL;
	size_t before = values->pending_count;
	int rc = ldap_search_ext_s(link->native, arena_cstr(&op->arena, dn), LDAP_SCOPE_BASE,
		"(objectClass=*)", attributes, 0, NULL, NULL, &link->timeout, 1, &response);
	LDAPMessage *entry = rc == LDAP_SUCCESS ? ldap_first_entry(link->native, response) : NULL;
	struct error *err =
		entry ? read_entry(op, link, entry, &dn, values)
		      : failure(op, link, rc ? rc : LDAP_NO_SUCH_OBJECT, "read a range of values");
	ldap_msgfree(response);
	TRY(err);
	if (values->pending_count > before &&
		(values->pending_count > before + 1 || values->pending[before].next <= range.next))
		return op_fail(op, ERR_DENIED, "the server did not return %s", attributes[0]);
	return NULL;
}

struct paging {
	struct buf result;
	size_t count;
	struct berval cookie; /* in the arena; empty before the first page and after the last */
};

static struct error *read_entries(
	struct op *op, struct ldap_link *link, LDAPMessage *response, struct paging *paging)
{
	struct buf pairs = buf_in(&op->arena);
	for (LDAPMessage *entry = ldap_first_entry(link->native, response); entry;
		entry = ldap_next_entry(link->native, entry)) {
		struct values values = {.pairs = pairs};
		struct slice dn;
		if (++paging->count > ENTRIES_MAX)
			return op_fail(op, ERR_DENIED, "the search finds more than %d entries",
				ENTRIES_MAX);
		TRY(read_entry(op, link, entry, &dn, &values));
		for (size_t i = 0; i < values.pending_count; i++)
			TRY(read_range(op, link, dn, values.pending[i], &values));
		buf_slice(&paging->result, dn);
		buf_slice(&paging->result, buf_as_slice(&values.pairs));
		pairs = values.pairs;
		pairs.len = 0;
	}
	return NULL;
}

/* A server without paged results (RFC 2696) sends no control. */
static struct error *read_cookie(
	struct op *op, struct ldap_link *link, LDAPMessage *response, struct paging *paging)
{
	LDAPControl **controls = NULL;
	struct berval cookie = {0};
	ber_int_t estimate;
	int rc = ldap_parse_result(link->native, response, NULL, NULL, NULL, NULL, &controls, 0);
	LDAPControl *page = ldap_control_find(LDAP_CONTROL_PAGEDRESULTS, controls, NULL);
	if (page)
		rc = ldap_parse_pageresponse_control(link->native, page, &estimate, &cookie);
	paging->cookie =
		(struct berval){cookie.bv_len, arena_cstr(&op->arena, slice_of_berval(cookie))};
	ber_memfree(cookie.bv_val);
	ldap_controls_free(controls);
	return rc == LDAP_SUCCESS ? NULL : failure(op, link, rc, "read a page of results");
}

static char **split_attributes(struct op *op, const char *text)
{
	char **names = ARENA_ARRAY(&op->arena, char *, strlen(text) / 2 + 2);
	char *rest = copy(op, text);
	size_t count = 0;
	while ((names[count] = strtok_r(rest, " ", &rest)))
		count++;
	return names;
}

static struct error *search_page(struct op *op, struct ldap_link *link,
	const struct ldap_query *query, struct paging *paging)
{
	LDAPMessage *response = NULL;
	LDAPControl *controls[2] = {0};
	struct error *err = NULL;
	int rc = query->is_large ? ldap_create_page_control(link->native, PAGE_ENTRIES,
					   &paging->cookie, false, &controls[0])
				 : LDAP_SUCCESS;
	if (rc == LDAP_SUCCESS)
		rc = ldap_search_ext_s(link->native, query->base,
			query->is_one_entry ? LDAP_SCOPE_BASE : LDAP_SCOPE_SUBTREE, query->filter,
			split_attributes(op, query->attributes), 0, controls[0] ? controls : NULL,
			NULL, &link->timeout, ENTRIES_MAX, &response);
	if (rc == LDAP_SUCCESS)
		err = read_entries(op, link, response, paging);
	else if (rc != LDAP_NO_SUCH_OBJECT || !query->is_one_entry)
		err = failure(op, link, rc, arena_printf(&op->arena, "search in %s", query->base));
	if (!err && query->is_large)
		err = read_cookie(op, link, response, paging);
	ldap_control_free(controls[0]);
	ldap_msgfree(response);
	return err;
}

struct error *ldap_link_search(struct op *op, struct ldap_link *link,
	const struct ldap_query *query, struct slice *ret_result)
{
	struct paging paging = {.result = buf_in(&op->arena)};
	size_t pages = 0;
	do {
		if (++pages > ENTRIES_MAX)
			return op_fail(op, ERR_DENIED, "the search has too many pages");
		TRY(search_page(op, link, query, &paging));
	} while (paging.cookie.bv_len);
	*ret_result = buf_as_slice(&paging.result);
	return NULL;
}
