/* Evaluates SPF records: check_host() of RFC 7208 4. */

#include "mta/mailauth/spf.h"

#include "base/buf.h"
#include "base/clock.h"
#include "format/address.h"
#include "users/directory/account.h"
#include "mta/mailauth/authors.h"
#include "mta/mailauth/spf_macro.h"
#include "mta/mailauth/spf_record.h"

/* The limits of RFC 7208 4.6.4. DNS_TERMS_MAX also bounds the recursion. */
#define DNS_TERMS_MAX 10
#define VOID_LOOKUPS_MAX 2
#define HOST_NAMES_MAX 10

#define DNS_NAME_MAX 253
#define LABEL_MAX 63
#define EXPLANATION_MAX 400

struct evaluation {
	struct op *op;
	const struct spf_request *request;
	struct slice local_part, sender_domain;
	struct slice domain; /* the domain whose record is being evaluated */
	unsigned dns_terms, void_lookups;
	/* AUTH_NONE, or the error that ends the evaluation. */
	enum auth_result error;
	const char *reason;
	/* The client's validated names, once they are needed. */
	bool has_names, has_ptr_records;
	struct slice names[HOST_NAMES_MAX];
	size_t name_count;
};

struct outcome {
	enum auth_result result;
	struct slice domain, explanation; /* of the record that decided */
};

static bool stop(struct evaluation *e, enum auth_result error, const char *reason)
{
	if (!e->error) {
		e->error = error;
		e->reason = reason;
	}
	return false;
}

static bool is_dns_name(struct slice name)
{
	struct slice label;
	if (!name.len || name.len > DNS_NAME_MAX)
		return false;
	while (slice_split(&name, '.', &label))
		if (!label.len || label.len > LABEL_MAX)
			return false;
	return true;
}

/* A name that cannot exist has no records. Returns false if the lookup failed. */
static bool try_lookup(
	struct evaluation *e, struct slice name, enum dns_type type, struct dns_answer *ret_answer)
{
	struct dns_answer answer = {0};
	struct error *err = is_dns_name(name)
				    ? dns_lookup(e->op, e->request->resolver, name, type, &answer)
				    : NULL;
	*ret_answer = err ? (struct dns_answer){0} : answer;
	return !err || err->kind == ERR_INVALID;
}

static struct dns_answer lookup(struct evaluation *e, struct slice name, enum dns_type type)
{
	struct dns_answer answer;
	if (!try_lookup(e, name, type, &answer))
		stop(e, AUTH_TEMPERROR, "a DNS lookup failed");
	return answer;
}

static void count_void_lookup(struct evaluation *e)
{
	if (++e->void_lookups > VOID_LOOKUPS_MAX)
		stop(e, AUTH_PERMERROR, "more than 2 terms name records that do not exist");
}

static struct dns_answer term_lookup(struct evaluation *e, struct slice name, enum dns_type type)
{
	struct dns_answer answer = lookup(e, name, type);
	if (!answer.count)
		count_void_lookup(e);
	return answer;
}

static bool count_dns_term(struct evaluation *e)
{
	return ++e->dns_terms <= DNS_TERMS_MAX ||
	       stop(e, AUTH_PERMERROR, "more than 10 terms need DNS lookups");
}

/* ---- addresses ---- */

static enum dns_type address_type(const struct evaluation *e)
{
	return e->request->client.len == 4 ? DNS_A : DNS_AAAA;
}

static bool is_in_network(const struct ip_address *client, struct slice network, unsigned prefix)
{
	if (network.len != client->len || memcmp(client->bytes, network.ptr, prefix / 8) != 0)
		return false;
	return prefix % 8 == 0 ||
	       (client->bytes[prefix / 8] ^ (uint8_t)AT(network, prefix / 8)) >> (8 - prefix % 8) ==
		       0;
}

static bool has_client(const struct evaluation *e, struct dns_answer addresses, unsigned prefix)
{
	for (size_t i = 0; i < addresses.count; i++)
		if (is_in_network(&e->request->client, addresses.records[i].data, prefix))
			return true;
	return false;
}

/* ---- macros ---- */

static struct slice macro_value(void *context, char letter);

/* A failed lookup is not an error here: its name is left out (RFC 7208 5.5). */
static void find_validated_names(struct evaluation *e)
{
	struct slice reverse = SLICE_NONE;
	struct dns_answer names, addresses;
	if (e->has_names)
		return;
	e->has_names = true;
	spf_macro_expand(&e->op->arena, SLICE("%{ir}.%{v}.arpa"), false, macro_value, e, &reverse);
	e->has_ptr_records = !try_lookup(e, reverse, DNS_PTR, &names) || names.count;
	for (size_t i = 0; i < MIN_OF(names.count, HOST_NAMES_MAX); i++)
		if (try_lookup(e, names.records[i].data, address_type(e), &addresses) &&
			has_client(e, addresses, (unsigned)e->request->client.len * 8))
			e->names[e->name_count++] = names.records[i].data;
}

static bool is_within(struct slice name, struct slice parent)
{
	if (name.len < parent.len)
		return false;
	size_t start = name.len - parent.len;
	return slice_equal_nocase(slice_from(name, start), parent) &&
	       (!start || AT(name, start - 1) == '.');
}

static struct slice best_validated_name(struct evaluation *e)
{
	find_validated_names(e);
	struct slice best = e->name_count ? e->names[0] : SLICE("unknown");
	for (size_t i = 0; i < e->name_count; i++) {
		if (slice_equal_nocase(e->names[i], e->domain))
			return e->names[i];
		if (is_within(e->names[i], e->domain))
			best = e->names[i];
	}
	return best;
}

static struct slice dotted_address(struct arena *arena, const struct ip_address *address)
{
	if (address->len == 4)
		return ip_address_text(arena, address);
	struct buf text = buf_in(arena);
	for (size_t i = 0; i < address->len; i++)
		buf_printf(&text, "%s%X.%X", i ? "." : "", (unsigned)address->bytes[i] >> 4,
			address->bytes[i] & 0xfU);
	return buf_as_slice(&text);
}

static struct slice macro_value(void *context, char letter)
{
	struct evaluation *e = context;
	struct arena *arena = &e->op->arena;
	struct buf text = buf_in(arena);
	switch (letter) {
	case 's':
		buf_append(&text, e->local_part);
		buf_append_char(&text, '@');
		buf_append(&text, e->sender_domain);
		return buf_as_slice(&text);
	case 'l':
		return e->local_part;
	case 'o':
		return e->sender_domain;
	case 'd':
		return e->domain;
	case 'i':
		return dotted_address(arena, &e->request->client);
	case 'p':
		return best_validated_name(e);
	case 'v':
		return e->request->client.len == 4 ? SLICE("in-addr") : SLICE("ip6");
	case 'h':
		return e->request->helo;
	case 'c':
		return ip_address_text(arena, &e->request->client);
	case 'r':
		return e->request->receiver.len ? e->request->receiver : SLICE("unknown");
	default: /* the macro letter 't' */
		buf_decimal(&text, clock_realtime_us() / US_PER_S);
		return buf_as_slice(&text);
	}
}

/* The name that a domain-spec stands for; empty if it is too long to expand. */
static struct slice target_name(struct evaluation *e, struct slice domain_spec)
{
	struct slice name = SLICE_NONE;
	if (!domain_spec.len)
		return e->domain;
	spf_macro_expand(&e->op->arena, domain_spec, false, macro_value, e, &name);
	if (slice_ends_with(name, SLICE(".")))
		name.len--;
	while (name.len > DNS_NAME_MAX)
		name = slice_from(name, slice_find_char(name, '.') + 1);
	return name;
}

/* ---- mechanisms ---- */

static struct outcome check_host(struct evaluation *e, struct slice domain);

/* Evaluates the target of an include or a redirect, which must have an SPF record. */
static struct outcome check_target(struct evaluation *e, struct slice target)
{
	struct slice current = e->domain;
	struct outcome outcome = check_host(e, target);
	e->domain = current;
	if (outcome.result == AUTH_NONE)
		stop(e, AUTH_PERMERROR, "an include or redirect names a domain without a record");
	return outcome;
}

static bool matches_mx(struct evaluation *e, struct slice target, unsigned prefix)
{
	struct dns_answer hosts = term_lookup(e, target, DNS_MX);
	if (hosts.count > HOST_NAMES_MAX)
		return stop(e, AUTH_PERMERROR, "an mx term has more than 10 hosts");
	for (size_t i = 0; i < hosts.count && !e->error; i++)
		if (has_client(e, lookup(e, hosts.records[i].data, address_type(e)), prefix))
			return true;
	return false;
}

static bool matches_ptr(struct evaluation *e, struct slice target)
{
	find_validated_names(e);
	if (!e->has_ptr_records)
		count_void_lookup(e);
	for (size_t i = 0; i < e->name_count; i++)
		if (is_within(e->names[i], target))
			return true;
	return false;
}

static bool matches(struct evaluation *e, const struct spf_directive *directive)
{
	const struct ip_address *client = &e->request->client, *network = &directive->network;
	unsigned prefix = client->len == 4 ? directive->prefix4 : directive->prefix6;
	if (directive->mechanism != SPF_ALL && directive->mechanism != SPF_IP && !count_dns_term(e))
		return false;
	struct slice target = target_name(e, directive->domain_spec);
	switch (directive->mechanism) {
	case SPF_ALL:
		return true;
	case SPF_IP:
		return is_in_network(client, slice_of(network->bytes, network->len), prefix);
	case SPF_INCLUDE:
		return check_target(e, target).result == AUTH_PASS;
	case SPF_A:
		return has_client(e, term_lookup(e, target, address_type(e)), prefix);
	case SPF_MX:
		return matches_mx(e, target, prefix);
	case SPF_PTR:
		return matches_ptr(e, target);
	case SPF_EXISTS:
		return term_lookup(e, target, DNS_A).count > 0;
	}
	return false;
}

static bool find_record(struct evaluation *e, struct slice domain, struct spf_record *ret_record)
{
	if (slice_find_char(domain, '.') == domain.len)
		return false;
	struct dns_answer answer = lookup(e, domain, DNS_TXT);
	struct slice text = SLICE_NONE;
	for (size_t i = 0; i < answer.count; i++) {
		if (!spf_is_record(answer.records[i].data))
			continue;
		if (text.len)
			return stop(e, AUTH_PERMERROR, "a domain has more than one SPF record");
		text = answer.records[i].data;
	}
	return text.len && (spf_record_parse(&e->op->arena, text, ret_record) ||
				   stop(e, AUTH_PERMERROR, "a record has a syntax error"));
}

/* The outcome is meaningless once e->error is set. */
static struct outcome check_host(struct evaluation *e, struct slice domain)
{
	struct spf_record record = {0};
	if (!find_record(e, domain, &record))
		return (struct outcome){.result = AUTH_NONE};
	e->domain = domain;
	for (size_t i = 0; i < record.count && !e->error; i++)
		if (matches(e, &record.directives[i]))
			return (struct outcome){
				record.directives[i].qualifier, domain, record.explanation};
	if (!e->error && record.redirect.len && count_dns_term(e))
		return check_target(e, target_name(e, record.redirect));
	return (struct outcome){.result = AUTH_NEUTRAL};
}

/* Any problem means that there is no explanation (RFC 7208 6.2). */
static struct slice explain(struct evaluation *e, const struct outcome *outcome)
{
	struct dns_answer answer;
	struct slice text;
	e->domain = outcome->domain;
	if (!outcome->explanation.len ||
		!try_lookup(e, target_name(e, outcome->explanation), DNS_TXT, &answer) ||
		answer.count != 1 ||
		!spf_macro_expand(
			&e->op->arena, answer.records[0].data, true, macro_value, e, &text))
		return SLICE_NONE;
	for (size_t i = 0; i < text.len; i++)
		if ((unsigned char)AT(text, i) < ' ' || (unsigned char)AT(text, i) > '~')
			return SLICE_NONE;
	return slice_range(text, 0, EXPLANATION_MAX);
}

struct spf_result spf_check(struct op *op, const struct spf_request *request)
{
	struct evaluation e = {.op = op, .request = request, .local_part = SLICE("postmaster")};
	struct spf_result spf = {.is_helo = !request->sender.len};
	struct slice given = spf.is_helo ? request->helo : address_domain(request->sender);
	if (domain_normalise(op, given, &e.sender_domain))
		return spf;
	spf.domain = e.sender_domain;
	if (request->client.len == 4 && memcmp(request->client.bytes, (uint8_t[4]){0}, 4) == 0)
		return spf;
	if (request->sender.len > given.len + 1)
		e.local_part = slice_range(request->sender, 0, request->sender.len - given.len - 1);
	struct outcome outcome = check_host(&e, spf.domain);
	spf.result = e.error ? e.error : outcome.result;
	spf.reason = e.reason;
	if (spf.result == AUTH_FAIL)
		spf.explanation = explain(&e, &outcome);
	return spf;
}
