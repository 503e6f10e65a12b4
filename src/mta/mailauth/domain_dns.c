/* The checks do not compare text with the planned records. MX hosts are compared by address, DKIM
 * records by public key, and SPF by evaluating the record for our addresses and for one that must
 * not pass. Each check ends in conclude(), which sets a status and an explanation for the
 * administrator. A returned error therefore means only that a lookup failed. The records of one
 * call share a time budget, so that a silent name server cannot hold up the caller. */

#include "mta/mailauth/domain_dns.h"

#include <ifaddrs.h>
#include <netinet/in.h>

#include "base/clock.h"
#include "mta/mailauth/dmarc.h"
#include "mta/mailauth/dns_budget.h"
#include "mta/mailauth/inbound.h"
#include "mta/mailauth/key_record.h"
#include "mta/mailauth/reverse_name.h"
#include "mta/mailauth/signer_private.h"
#include "mta/mailauth/spf.h"
#include "mta/mailauth/tlsa.h"
#include "storage/engine/rows.h"
#include "storage/schema/directory.h"
#include "users/directory/account.h"
#include "users/directory/calendar_service.h"
#include "base/parallel.h"
#include "base/random.h"

#define TXT_STRING_MAX 255
#define ADDRESSES_MAX 16
#define DAV_PORT 443

/* ---- what to publish ---- */

static void add_mx(struct arena *arena, struct domain_dns *dns, struct slice host)
{
	dns->records[dns->count++] = (struct domain_record){
		RECORD_MX, dns->domain, slice_printf(arena, "10 " SLICE_FMT ".", SLICE_ARG(host))};
}

/* Plans one MX record for each host in `mx_hosts`. If that list lacks this node or has a wildcard,
 * it does not say where mail should go, and only this node is planned. */
static void plan_mx(struct op *op, struct domain_dns *dns)
{
	struct slice rest = slice_from_cstr(dns->mx_hosts), item, hosts[MX_HOSTS_MAX];
	size_t count = 0;
	bool is_usable = true, is_listed = false;
	while (is_usable && slice_split(&rest, ',', &item)) {
		is_usable = count < MX_HOSTS_MAX &&
			    !domain_normalise(op, slice_trim(item), &hosts[count]);
		if (is_usable)
			is_listed |= slice_equal(hosts[count++], dns->host);
	}
	if (!is_usable || !is_listed) {
		hosts[0] = dns->host;
		count = 1;
	}
	for (size_t i = 0; i < count; i++)
		add_mx(&op->arena, dns, hosts[i]);
}

/* "mx" covers the addresses of this node's name. The record avoids -all, with which some receivers
 * reject forwarded mail before they look at its signature. */
static struct slice plan_spf(struct arena *arena, const struct domain_dns *dns)
{
	struct buf text = buf_in(arena);
	buf_append(&text, SLICE("v=spf1 mx "));
	for (size_t i = 0; i < dns->origin_count; i++) {
		const struct mail_origin *origin = &dns->origins[i];
		const size_t size = origin->address.len;
		if (!size && slice_equal(origin->host, dns->host))
			continue;
		const struct slice value =
			size ? ip_address_text(arena, &origin->address) : origin->host;
		const struct slice term = slice_printf(arena, " %s:" SLICE_FMT " ",
			size == 4 ? "ip4"
			: size    ? "ip6"
				  : "a",
			SLICE_ARG(value));
		if (slice_find(buf_as_slice(&text), term) == text.len)
			buf_append(&text, slice_from(term, 1));
	}
	buf_append(&text, SLICE("~all"));
	return buf_as_slice(&text);
}

/* The names are those of RFC 6764 3. A tenant's domain gets none, because it has no calendars. */
static struct error *plan_dav(struct op *op, struct engine *engine, struct domain_dns *dns)
{
	static const char *const services[] = {"caldavs", "carddavs"};
	struct domain row;
	bool found;
	if (!calendars_are_set_up())
		return NULL;
	TRY(rows_get(
		engine, op, &domain_table, dns->domain, SLICE_NONE, &domain_row, &found, &row));
	for (size_t i = 0; found && !row.tenant.len && i < ARRAY_SIZE(services); i++)
		dns->dav_records[dns->dav_count++] = (struct domain_record){
			RECORD_DAV, slice_printf(&op->arena, "_%s._tcp." SLICE_FMT, services[i],
					    SLICE_ARG(dns->domain))};
	return NULL;
}

struct error *domain_dns_plan(struct op *op, struct dkim_signer *signer, struct domain_dns *dns)
{
	struct arena *arena = &op->arena;
	struct dkim_key_info *keys;
	size_t key_count;
	TRY(dkim_keys_list(op, signer, dns->domain, &keys, &key_count));
	plan_mx(op, dns);
	dns->records[dns->count++] =
		(struct domain_record){RECORD_SPF, dns->domain, plan_spf(arena, dns)};
	for (size_t i = 0; i < key_count; i++) {
		dns->has_active_key = dns->has_active_key || keys[i].key.state == DKIM_KEY_ACTIVE;
		dns->records[dns->count++] = (struct domain_record){RECORD_DKIM,
			dkim_record_name(arena, keys[i].selector, dns->domain),
			dkim_record_text(arena, &keys[i].key), &keys[i].key};
	}
	/* Unsigned mail fails DMARC whenever it is forwarded. */
	dns->records[dns->count++] = (struct domain_record){RECORD_DMARC,
		slice_printf(arena, "_dmarc." SLICE_FMT, SLICE_ARG(dns->domain)),
		slice_printf(arena, "v=DMARC1; p=%s; rua=mailto:postmaster@" SLICE_FMT,
			dns->has_active_key ? "quarantine" : "none", SLICE_ARG(dns->domain))};
	return plan_dav(op, signer->engine, dns);
}

static void add_line_once(struct buf *out, const char *line)
{
	if (slice_find(buf_as_slice(out), slice_from_cstr(line)) == out->len)
		buf_append(out, slice_from_cstr(line));
}

/* Receivers check the HELO name for mail with an empty sender (RFC 7208 2.3). The domain itself has
 * its SPF record already, and must not get a second. */
static void add_helo_line(
	struct arena *arena, struct buf *out, const struct domain_dns *dns, struct slice helo)
{
	const bool is_in_zone =
		slice_ends_with(helo, slice_printf(arena, "." SLICE_FMT, SLICE_ARG(dns->domain)));
	if (!slice_equal_nocase(helo, dns->domain))
		add_line_once(
			out, arena_printf(arena, "\n%s" SLICE_FMT ". IN TXT \"v=spf1 a ~all\"",
				     is_in_zone ? "" : "; In another zone: ", SLICE_ARG(helo)));
}

static void add_origin_lines(struct arena *arena, struct buf *out, const struct domain_dns *dns)
{
	add_helo_line(arena, out, dns, dns->host);
	for (size_t i = 0; i < dns->origin_count; i++) {
		const struct mail_origin *origin = &dns->origins[i];
		add_helo_line(arena, out, dns, origin->helo);
		if (!origin->address.len)
			continue;
		const struct slice reversed = ip_address_reversed(arena, &origin->address);
		add_line_once(out,
			arena_printf(arena,
				"\n; Required, at the address's provider: " SLICE_FMT
				".%s.arpa. IN PTR " SLICE_FMT ".",
				SLICE_ARG(reversed), origin->address.len == 4 ? "in-addr" : "ip6",
				SLICE_ARG(origin->helo)));
	}
}

struct slice domain_dns_optional_lines(
	struct arena *arena, const struct domain_dns *dns, const struct client_setup *clients)
{
	/* The SRV service names are those of RFC 6186, RFC 8314 5.1 and RFC 8620 2.2. */
	static const char *const services[CLIENT_SERVICE_COUNT] = {[CLIENT_IMAP_TLS] = "imaps",
		[CLIENT_POP3_TLS] = "pop3s",
		[CLIENT_SUBMISSION_TLS] = "submissions",
		[CLIENT_SUBMISSION] = "submission",
		[CLIENT_JMAP_TLS] = "jmap"};
	const char *domain = arena_cstr(arena, dns->domain);
	const char *host = arena_cstr(arena, clients->host.len ? clients->host : dns->host);
	struct buf out = buf_in(arena);
	struct slice names[CLIENT_NAMES_MAX];
	size_t count = client_setup_names(arena, clients, dns->domain, names);
	for (size_t i = 0; i < count; i++)
		buf_printf(&out, SLICE_FMT ". IN CNAME %s.\n", SLICE_ARG(names[i]), host);
	for (size_t i = 0; clients->host.len && i < CLIENT_SERVICE_COUNT; i++)
		if (services[i] && clients->ports[i])
			buf_printf(&out, "_%s._tcp.%s. IN SRV 0 1 %u %s.\n", services[i], domain,
				clients->ports[i], host);
	for (size_t i = 0; clients->host.len && i < dns->dav_count; i++) {
		const struct domain_record *record = &dns->dav_records[i];
		buf_printf(&out, SLICE_FMT ". IN SRV 0 1 %d %s.\n", SLICE_ARG(record->name),
			DAV_PORT, host);
		if (record->explanation)
			buf_printf(&out, "; %s: %s\n",
				record->status == RECORD_OK ? "OK" : "Problem",
				record->explanation);
	}
	if (clients->sts_id)
		buf_printf(
			&out, "_mta-sts.%s. IN TXT \"v=STSv1; id=%s\"\n", domain, clients->sts_id);
	buf_printf(&out, "_smtp._tls.%s. IN TXT \"v=TLSRPTv1; rua=mailto:postmaster@%s\"", domain,
		domain);
	add_origin_lines(arena, &out, dns);
	return buf_as_slice(&out);
}

/* The text is not escaped, because our records contain no quotes or backslashes. */
struct slice domain_record_line(struct arena *arena, const struct domain_record *record)
{
	struct buf line = buf_in(arena);
	buf_printf(&line, SLICE_FMT ". IN ", SLICE_ARG(record->name));
	if (record->purpose == RECORD_MX) {
		buf_printf(&line, "MX " SLICE_FMT, SLICE_ARG(record->value));
		return buf_as_slice(&line);
	}
	buf_append(&line, SLICE("TXT"));
	for (size_t at = 0; at < record->value.len; at += TXT_STRING_MAX) {
		struct slice part = slice_range(record->value, at, at + TXT_STRING_MAX);
		buf_printf(&line, " \"" SLICE_FMT "\"", SLICE_ARG(part));
	}
	return buf_as_slice(&line);
}

/* ---- what is published ---- */

struct addresses {
	struct ip_address items[ADDRESSES_MAX];
	size_t count;
};

struct checking {
	struct op *op;
	struct resolver *resolver;
	const struct domain_dns *dns;
	struct domain_record *record;
};

/* Sets the record's status and explanation. Returns NULL, so that a check can return the call's
 * result. */
static PRINTF_LIKE(3, 4) struct error *conclude(
	struct checking *c, enum record_status status, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	char *text = arena_vprintf(&c->op->arena, format, args);
	va_end(args);
	/* Names from DNS may contain any byte. */
	for (char *at = text; *at; at++)
		if ((unsigned char)*at < ' ' || (unsigned char)*at > '~')
			*at = '?';
	c->record->status = status;
	c->record->explanation = text;
	return NULL;
}

static struct error *find_addresses(struct checking *c, struct slice host, struct addresses *found)
{
	static const enum dns_type types[] = {DNS_A, DNS_AAAA};
	found->count = 0;
	for (size_t t = 0; t < ARRAY_SIZE(types); t++) {
		struct dns_answer answer;
		TRY(dns_lookup(c->op, c->resolver, host, types[t], &answer));
		for (size_t i = 0; i < answer.count && found->count < ADDRESSES_MAX; i++) {
			struct slice data = answer.records[i].data;
			struct ip_address *address = &found->items[found->count++];
			*address = (struct ip_address){
				.len = MIN_OF(data.len, sizeof(address->bytes))};
			memcpy(address->bytes, SPAN(data, 0, address->len), address->len);
		}
	}
	return NULL;
}

static bool has_address(const struct addresses *addresses, const struct ip_address *address)
{
	for (size_t i = 0; i < addresses->count; i++)
		if (slice_equal(slice_of(addresses->items[i].bytes, addresses->items[i].len),
			    slice_of(address->bytes, address->len)))
			return true;
	return false;
}

/* Whether the host has an address of one of our nodes. */
static struct error *leads_to_us(struct checking *c, struct slice host, bool *ret_does)
{
	struct addresses theirs, ours;
	*ret_does = false;
	TRY(find_addresses(c, host, &theirs));
	for (size_t n = 0; n <= c->dns->node_count && theirs.count && !*ret_does; n++) {
		TRY(find_addresses(c, n ? c->dns->nodes[n - 1] : c->dns->host, &ours));
		for (size_t i = 0; i < theirs.count; i++)
			*ret_does = *ret_does || has_address(&ours, &theirs.items[i]);
	}
	return NULL;
}

static bool is_of_this_machine(const struct addresses *addresses)
{
	struct ifaddrs *all;
	bool is_found = false;
	if (getifaddrs(&all) != 0)
		return false;
	for (const struct ifaddrs *one = all; one && !is_found; one = one->ifa_next) {
		const void *any = one->ifa_addr;
		const int family = any ? one->ifa_addr->sa_family : AF_UNSPEC;
		struct ip_address address = {.len = family == AF_INET ? 4 : 16};
		if (family == AF_INET)
			memcpy(address.bytes, &((const struct sockaddr_in *)any)->sin_addr, 4);
		else if (family == AF_INET6)
			memcpy(address.bytes, &((const struct sockaddr_in6 *)any)->sin6_addr, 16);
		else
			continue;
		is_found = has_address(addresses, &address);
	}
	freeifaddrs(all);
	return is_found;
}

/* The records agree with server.name, but that name may still lead to an old machine. Behind NAT or
 * a load balancer, this node cannot detect that. */
static struct error *conclude_mx(struct checking *c, const char *preface)
{
	struct addresses ours;
	TRY(find_addresses(c, c->dns->host, &ours));
	if (!ours.count || is_of_this_machine(&ours))
		return conclude(c, RECORD_OK, "%sMail for the domain goes to %s.", preface,
			ours.count ? "this server" : "another node");
	return conclude(c, RECORD_OK,
		"%sThe records agree with " SLICE_FMT ", but its address " SLICE_FMT
		" is not one of this machine. Mail arrives only if that address leads here.",
		preface, SLICE_ARG(c->dns->host),
		SLICE_ARG(ip_address_text(&c->op->arena, &ours.items[0])));
}

static struct error *find_origin_addresses(
	struct checking *c, const struct mail_origin *origin, struct addresses *found)
{
	struct addresses all;
	*found = (struct addresses){{origin->address}, origin->address.len != 0};
	if (found->count)
		return NULL;
	TRY(find_addresses(c, origin->host, &all));
	for (size_t i = 0; i < all.count; i++)
		if (!(all.items[i].len == 4 ? origin->lacks_v4 : origin->lacks_v6))
			found->items[found->count++] = all.items[i];
	return NULL;
}

static struct error *conclude_no_address(struct checking *c)
{
	if (c->dns->is_for_customer)
		return conclude(c, RECORD_LOOKUP_FAILED,
			"The record cannot be checked until the provider publishes an address "
			"for " SLICE_FMT ".",
			SLICE_ARG(c->dns->host));
	return conclude(c, RECORD_DIFFERENT,
		"This server's name, " SLICE_FMT
		", has no A or AAAA record. Publish its address, or correct server.name.",
		SLICE_ARG(c->dns->host));
}

static struct error *check_mx(struct checking *c)
{
	struct dns_answer answer;
	struct addresses ours;
	bool is_ours;
	TRY(dns_lookup(c->op, c->resolver, c->dns->domain, DNS_MX, &answer));
	if (!answer.count) {
		TRY(leads_to_us(c, c->dns->domain, &is_ours));
		return is_ours ? conclude_mx(c,
					 "There is no MX record, so the domain's address is used. ")
			       : conclude(c, RECORD_MISSING,
					 "There is no MX record, so mail does not reach this "
					 "server.");
	}
	TRY(find_addresses(c, c->dns->host, &ours));
	if (!ours.count)
		return conclude_no_address(c);
	uint16_t best = UINT16_MAX;
	for (size_t i = 0; i < answer.count; i++)
		best = MIN_OF(best, answer.records[i].preference);
	for (size_t i = 0; i < MIN_OF(answer.count, MX_HOSTS_MAX); i++) {
		struct slice host = answer.records[i].data;
		if (!host.len)
			return conclude(c, RECORD_DIFFERENT,
				"The domain has a null MX record, which refuses all mail. Remove "
				"it.");
		if (answer.records[i].preference != best)
			continue;
		TRY(leads_to_us(c, host, &is_ours));
		if (!is_ours)
			return conclude(c, RECORD_DIFFERENT,
				"Mail goes to " SLICE_FMT " (preference %u), which does not have "
				"this server's address.",
				SLICE_ARG(host), (unsigned)best);
	}
	return conclude_mx(c, "");
}

/* Evaluates the domain's SPF record for `client`. If the record is missing or cannot be evaluated,
 * this concludes the check and returns false. */
static bool evaluate_spf(
	struct checking *c, const struct ip_address *client, enum auth_result *ret_result)
{
	struct spf_request request = {.resolver = c->resolver,
		.client = *client,
		.helo = c->dns->host,
		.sender = slice_printf(
			&c->op->arena, "postmaster@" SLICE_FMT, SLICE_ARG(c->dns->domain))};
	struct spf_result spf = spf_check(c->op, &request);
	*ret_result = spf.result;
	if (spf.result == AUTH_NONE)
		conclude(c, RECORD_MISSING, "There is no SPF record.");
	else if (spf.result == AUTH_PERMERROR)
		conclude(c, RECORD_DIFFERENT, "Receivers cannot use the SPF record: %s.",
			spf.reason);
	else if (spf.result == AUTH_TEMPERROR)
		conclude(c, RECORD_LOOKUP_FAILED, "The SPF record cannot be evaluated: %s.",
			spf.reason);
	else
		return true;
	return false;
}

static struct error *check_spf(struct checking *c)
{
	/* This address is reserved (RFC 1112), so no SPF record has a reason to list it. It is
	 * compared, never contacted. */
	static const struct ip_address stranger = {{240, 0, 0, 1}, 4};
	struct addresses ours;
	enum auth_result result;
	if (!evaluate_spf(c, &stranger, &result))
		return NULL;
	if (result == AUTH_PASS)
		return conclude(c, RECORD_DIFFERENT,
			"The SPF record allows any host to send. End it with ~all or -all.");
	TRY(find_addresses(c, c->dns->host, &ours));
	if (!ours.count)
		return conclude_no_address(c);
	for (size_t i = 0; i < ours.count; i++) {
		if (!evaluate_spf(c, &ours.items[i], &result))
			return NULL;
		struct slice text = ip_address_text(&c->op->arena, &ours.items[i]);
		if (result != AUTH_PASS)
			return conclude(c, RECORD_DIFFERENT,
				"The SPF result for this server's address " SLICE_FMT
				" is %s. Add a:" SLICE_FMT " to the record.",
				SLICE_ARG(text), auth_result_name(result), SLICE_ARG(c->dns->host));
	}

	for (size_t n = 0; n < c->dns->origin_count; n++) {
		TRY(find_origin_addresses(c, &c->dns->origins[n], &ours));
		for (size_t i = 0; i < ours.count; i++) {
			if (!evaluate_spf(c, &ours.items[i], &result))
				return NULL;
			const char *text = arena_cstr(
				&c->op->arena, ip_address_text(&c->op->arena, &ours.items[i]));
			if (result != AUTH_PASS)
				return conclude(c, RECORD_DIFFERENT,
					"The domain's mail leaves from %s, whose SPF result is %s. "
					"Add ip%c:%s to the record.",
					text, auth_result_name(result),
					ours.items[i].len == 4 ? '4' : '6', text);
		}
	}
	return conclude(c, RECORD_OK, "The SPF record allows every address of this server.");
}

static struct error *check_dkim(struct checking *c)
{
	const struct dkim_key *key = c->record->key;
	struct dns_answer answer;
	struct key_record published;
	TRY(dns_lookup(c->op, c->resolver, c->record->name, DNS_TXT, &answer));
	if (answer.count > 1)
		return conclude(c, RECORD_DIFFERENT,
			"There are %zu TXT records. Publish one record, whose strings form the "
			"key.",
			answer.count);
	const char *fault =
		answer.count ? key_record_parse(&c->op->arena, answer.records[0].data, &published)
			     : "there is no record";
	if (fault && key->state == DKIM_KEY_RETIRED)
		return conclude(c, RECORD_OK,
			"The key is retired and no longer published, so it can be removed.");
	if (!answer.count)
		return conclude(c, RECORD_MISSING,
			key->state == DKIM_KEY_ACTIVE
				? "The key is not published, so its signatures do not verify."
				: "The key is not published. Publish it before you activate it.");
	if (fault)
		return conclude(c, RECORD_DIFFERENT, "Receivers cannot use the record: %s.", fault);
	EVP_PKEY *ours = dkim_public_key_parse(key->algorithm, key->public_key);
	bool is_same = ours && published.algorithm == key->algorithm &&
		       EVP_PKEY_eq(ours, published.key) == 1;
	EVP_PKEY_free(ours);
	EVP_PKEY_free(published.key);
	if (!is_same)
		return conclude(c, RECORD_DIFFERENT, "The record contains a different key.");
	if (published.is_testing)
		return conclude(c, RECORD_DIFFERENT,
			"The record has t=y, so receivers may treat signed mail as unsigned.");
	return conclude(c, RECORD_OK, "The key is published.");
}

/* Which policy to publish is the owner's choice, so every valid one is accepted. */
static struct error *check_dmarc(struct checking *c)
{
	struct dns_answer answer;
	struct dmarc_record record;
	size_t count = 0;
	TRY(dns_lookup(c->op, c->resolver, c->record->name, DNS_TXT, &answer));
	for (size_t i = 0; i < answer.count; i++)
		count += dmarc_record_parse(answer.records[i].data, &record);
	if (count > 1)
		return conclude(c, RECORD_DIFFERENT,
			"There are %zu DMARC records, so receivers ignore all of them.", count);
	struct dmarc_discovery found = dmarc_discover(c->op, c->resolver, c->dns->domain);
	TRY(found.failure);
	if (!found.is_found && answer.count)
		return conclude(
			c, RECORD_DIFFERENT, "The TXT record does not begin with v=DMARC1.");
	if (!found.is_found)
		return conclude(c, RECORD_MISSING, "There is no DMARC record.");
	if (!found.record.has_policy)
		return conclude(c, RECORD_DIFFERENT,
			"The record needs a p tag; p, sp and np must be none, quarantine or "
			"reject.");
	return conclude(c, RECORD_OK, "The policy is %s, published at _dmarc." SLICE_FMT ".%s",
		dmarc_policy_name(found.policy), SLICE_ARG(found.found_at),
		found.policy == DMARC_NONE ? " It does not ask receivers to act on forged mail."
					   : "");
}

/* Checks that each address of the origin has a PTR record for its HELO name. The status changes
 * only if there is a problem. */
static struct error *check_origin_ptr(struct checking *c, const struct mail_origin *origin)
{
	struct addresses ours;
	struct slice name;
	TRY(find_origin_addresses(c, origin, &ours));
	if (!ours.count && slice_equal(origin->host, c->dns->host))
		return conclude_no_address(c);
	if (!ours.count)
		return conclude(c, RECORD_MISSING, "The HELO name " SLICE_FMT " has no address.",
			SLICE_ARG(origin->host));

	for (size_t i = 0; i < ours.count; i++) {
		struct slice address = ip_address_text(&c->op->arena, &ours.items[i]);
		TRY(reverse_name_find(c->op, c->resolver, address, &name));
		if (!slice_equal_nocase(name, origin->helo))
			return conclude(c, name.len ? RECORD_DIFFERENT : RECORD_MISSING,
				SLICE_FMT " has %s" SLICE_FMT ". Ask the provider of that address "
					  "to name " SLICE_FMT ", or some receivers refuse mail.",
				SLICE_ARG(address),
				name.len ? "the reverse name "
					 : "no PTR record that leads back to it",
				SLICE_ARG(name.len ? name : SLICE("")), SLICE_ARG(origin->helo));
	}
	return NULL;
}

static struct error *check_ptr(struct checking *c)
{
	conclude(c, RECORD_OK, "Every address of this server has its name.");
	for (size_t i = 0; i < c->dns->origin_count && c->record->status == RECORD_OK; i++)
		TRY(check_origin_ptr(c, &c->dns->origins[i]));
	return NULL;
}

/* Checks one host's TLSA records, and leaves the status alone if none is usable. The records are
 * checked even without DNSSEC, because wrong ones do harm as soon as the zone is signed. */
static struct error *check_host_tlsa(struct checking *c, struct slice host)
{
	struct arena *arena = &c->op->arena;
	const struct slice name = slice_printf(arena, "_25._tcp." SLICE_FMT, SLICE_ARG(host));
	struct slice chains[SERVED_CHAINS_MAX];
	struct dns_answer answer;
	bool has_usable = false;
	TRY(dns_lookup(c->op, c->resolver, name, DNS_TLSA, &answer));
	for (size_t i = 0; i < answer.count; i++)
		has_usable |= tlsa_is_usable(answer.records[i].data);
	if (!has_usable)
		return NULL;

	c->record->name = name;
	const size_t count = c->dns->served_chains(arena, c->dns->context, host, chains);
	if (!count)
		return conclude(c, RECORD_DIFFERENT,
			"This server has no certificate, so senders that use DANE do not deliver.");
	for (size_t i = 0; i < count; i++) {
		const enum tlsa_match match = tlsa_compare(arena, &answer, chains[i]);
		if (match != TLSA_LASTING)
			return conclude(c, RECORD_DIFFERENT, "Add the TLSA record %s. %s",
				tlsa_for_key(arena, chains[i]),
				match == TLSA_MISMATCH
					? "None matches this key of the server, so senders that "
					  "use DANE do not deliver."
					: "The present one matches only this certificate, so its "
					  "renewal will stop senders that use DANE.");
	}
	return conclude(c, RECORD_OK, "The records match every key of this server.");
}

/* A site may point the name of its former MX host here, and that name has its own records. */
static struct error *check_tlsa(struct checking *c)
{
	const struct domain_dns own = {.host = c->dns->host};
	struct checking as_own = {c->op, c->resolver, &own};
	struct dns_answer answer;
	TRY(check_host_tlsa(c, own.host));
	if (c->record->status == RECORD_DIFFERENT)
		return NULL;

	TRY(dns_lookup(c->op, c->resolver, c->dns->domain, DNS_MX, &answer));
	for (size_t i = 0;
		i < MIN_OF(answer.count, MX_HOSTS_MAX) && c->record->status != RECORD_DIFFERENT;
		i++) {
		const struct slice host = answer.records[i].data;
		bool is_ours = false;
		if (host.len && !slice_equal_nocase(host, own.host))
			TRY(leads_to_us(&as_own, host, &is_ours));
		if (is_ours)
			TRY(check_host_tlsa(c, host));
	}
	return NULL;
}

static struct error *check_dav(struct checking *c)
{
	struct dns_answer answer;
	struct addresses ours;
	TRY(dns_lookup(c->op, c->resolver, c->record->name, DNS_SRV, &answer));
	if (!answer.count)
		return conclude(c, RECORD_MISSING,
			"There is no such record, so users must enter the server's name.");
	TRY(find_addresses(c, c->dns->host, &ours));
	if (!ours.count)
		return conclude_no_address(c);
	for (size_t i = 0; i < answer.count; i++) {
		const struct dns_record *found = &answer.records[i];
		bool is_ours = false;
		if (found->data.len && found->port == DAV_PORT)
			TRY(leads_to_us(c, found->data, &is_ours));
		if (!is_ours)
			return conclude(c, RECORD_DIFFERENT,
				"The published record leads to port %u of \"" SLICE_FMT
				".\" instead.",
				(unsigned)found->port, SLICE_ARG(found->data));
	}
	return conclude(c, RECORD_OK, "The published record leads to this server.");
}

static struct dns_budget budget_of(struct resolver *resolver)
{
	return dns_budget_of(
		resolver, clock_monotonic_ns() + mailauth_config.dns_timeout_ms * NS_PER_MS);
}

/* Fails the check if this node's name resolves to 127.0.1.1. Debian gives the machine that address
 * in /etc/hosts, from which a local resolver may answer. */
static struct error *refuse_hosts_file(struct checking *c)
{
	struct addresses ours;
	TRY(find_addresses(c, c->dns->host, &ours));
	if (!has_address(&ours, &(struct ip_address){{127, 0, 1, 1}, 4}))
		return NULL;
	return conclude(c, RECORD_DIFFERENT,
		"The resolver answers 127.0.1.1 for " SLICE_FMT
		", which hides its public records. Remove the name from /etc/hosts, or set "
		"dns.resolvers.",
		SLICE_ARG(c->dns->host));
}

static void check_record(struct checking *c)
{
	static struct error *(*const checks[])(struct checking *) = {[RECORD_MX] = check_mx,
		[RECORD_SPF] = check_spf,
		[RECORD_DKIM] = check_dkim,
		[RECORD_DMARC] = check_dmarc,
		[RECORD_PTR] = check_ptr,
		[RECORD_TLSA] = check_tlsa,
		[RECORD_DAV] = check_dav};
	struct error *err = checks[c->record->purpose](c);
	if (!err && c->record->purpose != RECORD_DKIM && c->record->purpose != RECORD_DMARC &&
		c->record->purpose != RECORD_TLSA && c->record->status != RECORD_MISSING)
		err = refuse_hosts_file(c);
	if (err)
		conclude(c, RECORD_LOOKUP_FAILED, "A DNS lookup failed: %s.",
			error_chain(&c->op->arena, err));
}

void domain_dns_check(struct op *op, struct resolver *resolver, struct domain_dns *dns)
{
	struct dns_budget budget = budget_of(resolver);
	for (size_t i = 0; i < dns->count; i++)
		if (i && dns->records[i].purpose == RECORD_MX) {
			/* The MX records come first, and are checked as one set. */
			dns->records[i].status = dns->records[0].status;
			dns->records[i].explanation = dns->records[0].explanation;
		} else {
			check_record(
				&(struct checking){op, &budget.resolver, dns, &dns->records[i]});
		}
	for (size_t i = 0; i < dns->dav_count; i++)
		check_record(&(struct checking){op, &budget.resolver, dns, &dns->dav_records[i]});
}

struct domain_record domain_dns_check_reverse(
	struct op *op, struct resolver *resolver, const struct domain_dns *dns)
{
	struct dns_budget budget = budget_of(resolver);
	struct domain_record record = {RECORD_PTR, dns->host};
	check_record(&(struct checking){op, &budget.resolver, dns, &record});
	return record;
}

/* Block lists answer with 127.0.0.1 or 127.255.255.0/24 when they refuse a resolver, and expired
 * zones answer with other networks. Neither is a listing. */
static bool is_listing(struct slice code)
{
	return code.len == 4 && AT(code, 0) == 127 && !slice_equal(code, SLICE("\177\0\0\1")) &&
	       !slice_starts_with(code, SLICE("\177\377\377"));
}

static struct error *ask_block_list(struct checking *c, const struct ip_address *address)
{
	struct arena *arena = &c->op->arena;
	const struct slice reversed = ip_address_reversed(arena, address);
	const struct slice text = ip_address_text(arena, address);
	struct dns_answer answer;
	TRY(dns_lookup(c->op, c->resolver,
		slice_printf(arena, SLICE_FMT "." SLICE_FMT, SLICE_ARG(reversed),
			SLICE_ARG(c->record->name)),
		DNS_A, &answer));
	for (size_t i = 0; i < answer.count; i++)
		if (is_listing(answer.records[i].data))
			return conclude(c, RECORD_DIFFERENT,
				"This server's address " SLICE_FMT
				" is listed. Stop any spam, and then ask the list to remove it.",
				SLICE_ARG(text));
	return answer.count ? op_fail(c->op, ERR_UNAVAILABLE, "the list refuses this resolver")
			    : NULL;
}

static struct error *check_block_list(struct checking *c)
{
	for (size_t i = 0; i < c->dns->origin_count && c->record->status == RECORD_OK; i++) {
		struct addresses ours;
		TRY(find_origin_addresses(c, &c->dns->origins[i], &ours));
		if (!ours.count)
			return op_fail(c->op, ERR_NOT_FOUND, "this server's name has no address");
		for (size_t k = 0; k < ours.count && c->record->status == RECORD_OK; k++)
			TRY(ask_block_list(c, &ours.items[k]));
	}
	if (c->record->status != RECORD_OK)
		return NULL;

	/* Every block list lists 127.0.0.2 (RFC 5782), which distinguishes a real list from a
	 * mistyped name. */
	struct dns_answer answer;
	TRY(dns_lookup(c->op, c->resolver,
		slice_printf(&c->op->arena, "2.0.0.127." SLICE_FMT, SLICE_ARG(c->record->name)),
		DNS_A, &answer));
	return answer.count ? NULL : op_fail(c->op, ERR_NOT_FOUND, "there is no such block list");
}

struct domain_record domain_dns_check_block_list(
	struct op *op, struct resolver *resolver, const struct domain_dns *dns, struct slice zone)
{
	struct dns_budget budget = budget_of(resolver);
	struct domain_record record = {.name = zone, .explanation = "No address is listed."};
	struct checking c = {op, &budget.resolver, dns, &record};
	const struct error *err = check_block_list(&c);
	if (err)
		conclude(&c, RECORD_LOOKUP_FAILED, "A DNS lookup failed: %s.",
			error_chain(&op->arena, err));
	return record;
}

struct domain_record domain_dns_check_tlsa(
	struct op *op, struct resolver *resolver, const struct domain_dns *dns)
{
	struct dns_budget budget = budget_of(resolver);
	struct domain_record record = {RECORD_TLSA, dns->host, .status = RECORD_MISSING};
	check_record(&(struct checking){op, &budget.resolver, dns, &record});
	return record;
}

/* The time for all names must be below the two minutes that holdfastctl waits for a response. */
#define ALL_NAMES_NS (90 * NS_PER_S)

struct name_check {
	struct resolver *resolver;
	struct domain_dns own;
	const struct slice *names;
	enum record_status *statuses;
	size_t count, offset;
	uint64_t end_ns;
};

static void check_host_name(
	struct op *op, const struct name_check *check, size_t at, struct dns_budget budget)
{
	struct checking c = {op, &budget.resolver, &check->own};
	struct addresses found;
	bool is_ours;
	if (!find_addresses(&c, check->names[at], &found) &&
		!leads_to_us(&c, check->names[at], &is_ours))
		check->statuses[at] = is_ours       ? RECORD_OK
				      : found.count ? RECORD_DIFFERENT
						    : RECORD_MISSING;
}

/* Each name has its own deadline, so that a domain whose servers do not answer cannot use up the
 * time of the others. */
static struct error *check_further_name(struct op *op, void *context, size_t index)
{
	const struct name_check *check = context;
	const uint64_t now_ns = clock_monotonic_ns();
	if (now_ns > check->end_ns)
		return op_fail(op, ERR_TIMEOUT, "there was no time to look up every name");
	check_host_name(op, check, 1 + (index + check->offset) % (check->count - 1),
		dns_budget_of(check->resolver, now_ns + NS_PER_S));
	return NULL;
}

struct error *host_names_check(struct op *op, struct resolver *resolver, const struct slice *names,
	size_t count, size_t own_count, enum record_status *ret_statuses)
{
	/* Each call starts at a random name, so that a timeout does not always skip the same
	 * names. */
	struct name_check check = {resolver,
		{.host = names[0], .nodes = names + 1, .node_count = own_count - 1}, names,
		ret_statuses, count, random_below(count), clock_monotonic_ns() + ALL_NAMES_NS};
	for (size_t i = 0; i < count; i++)
		ret_statuses[i] = RECORD_LOOKUP_FAILED;
	check_host_name(op, &check, 0, budget_of(resolver));
	/* The other names are compared with the first, so they are skipped if its lookup has
	 * failed. */
	return ret_statuses[0] == RECORD_LOOKUP_FAILED
		       ? NULL
		       : parallel_each(op, count - 1, check_further_name, &check);
}
