/* The dns.* settings, and a libunbound context that is configured by them. */

#include "wire/dns/context.h"

#include <arpa/inet.h>
#include <errno.h>
#include <sys/stat.h>
#include <unbound.h>
#include <unistd.h>

#include "wire/dns/resolver.h"

#define SYSTEM_ANCHOR "/usr/share/dns/root.key"

struct dns_config dns_config = {.trust_anchor = SYSTEM_ANCHOR, .timeout_ms = 10000};

/* clang-format off */
const struct setting dns_settings[] = {
	{"dns.resolvers", SETTING_LIST, &dns_config.resolvers, "", 0, 0, NULL, false,
		"Recursive resolvers, separated by commas: ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT. Empty uses those in /etc/resolv.conf."},
	{"dns.trust_anchor", SETTING_FILE, &dns_config.trust_anchor, SYSTEM_ANCHOR, 0, 0, NULL, false,
		"File with the DNSSEC trust anchor as DS or DNSKEY records. The value off disables validation, and with it DANE."},
	{"dns.timeout", SETTING_DURATION, &dns_config.timeout_ms, "10 s", 100, 120000, NULL, false,
		"Timeout of one DNS lookup."},
};
const size_t dns_setting_count = ARRAY_SIZE(dns_settings);
/* clang-format on */

/* libunbound would answer for these itself. */
static const char *const private_zones[] = {"test.", "home.arpa.", "127.in-addr.arpa."};

static const char *const options[][2] = {
	/* The upstream resolver decides what private names mean. */
	{"domain-insecure:", "127.in-addr.arpa."},
	{"unblock-lan-zones:", "yes"},
	{"insecure-lan-zones:", "yes"},
	/* The health probe must reach the upstream resolver. */
	{"aggressive-nsec:", "no"},
	/* Slow domains make an upstream resolver look dead. Do not avoid it for long. */
	{"infra-host-ttl:", "5"},
	{"infra-keep-probing:", "yes"},
	/* After quick answers libunbound would give up on a slow one in three seconds. */
	{"infra-cache-min-rtt:", "400"},
	{"trust-anchor-signaling:", "no"},
	{"outgoing-range:", "256"},
};

static struct error *add_resolver(struct op *op, struct ub_ctx *context, struct slice entry)
{
	struct slice host = entry;
	struct slice port_text = SLICE("53");
	size_t colon = slice_find_char(entry, ':');
	if (slice_starts_with(entry, SLICE("["))) {
		size_t end = slice_find(entry, SLICE("]:"));
		host = slice_range(entry, 1, end);
		port_text = slice_from(entry, end + 2);
	} else if (colon < entry.len &&
		   !memchr(SPAN(entry, colon + 1, 0), ':', entry.len - colon - 1)) {
		host = slice_range(entry, 0, colon);
		port_text = slice_from(entry, colon + 1);
	}
	const char *address = arena_cstr(&op->arena, host);
	struct in6_addr bytes;
	uint32_t port;
	if ((inet_pton(AF_INET, address, &bytes) != 1 &&
		    inet_pton(AF_INET6, address, &bytes) != 1) ||
		!slice_parse_u32(port_text, &port) || !port || port > UINT16_MAX ||
		ub_ctx_set_fwd(context, arena_printf(&op->arena, "%s@%u", address, port)))
		return op_fail(op, ERR_INVALID,
			"dns.resolvers: \"" SLICE_FMT
			"\" must be an IP address, ADDRESS:PORT or [ADDRESS]:PORT",
			SLICE_ARG(entry));
	return NULL;
}

static struct error *add_resolvers(struct op *op, struct ub_ctx *context)
{
	struct slice list = slice_from_cstr(dns_config.resolvers);
	if (!list.len) {
		/* Like the C library, use the local host if the file is missing. */
		int failure = ub_ctx_resolvconf(context, NULL);
		if (failure == UB_READFILE)
			return add_resolver(op, context, SLICE("127.0.0.1"));
		return failure ? op_fail(op, ERR_INVALID,
					 "/etc/resolv.conf cannot be used (%s); set dns.resolvers",
					 ub_strerror(failure))
			       : NULL;
	}
	struct slice entry;
	while (slice_split(&list, ',', &entry))
		TRY(add_resolver(op, context, slice_trim(entry)));
	return NULL;
}

bool dns_validates(void)
{
	const char *path = dns_config.trust_anchor;
	/* A YAML library that reads off writes false. */
	return path && *path && strcmp(path, "off") != 0 && strcmp(path, "false") != 0;
}

static struct error *add_hosts_file(struct op *op, struct ub_ctx *context)
{
	int failure = ub_ctx_hosts(context, NULL);
	if (failure && failure != UB_READFILE)
		return op_fail(
			op, ERR_INVALID, "/etc/hosts cannot be used (%s)", ub_strerror(failure));
	return NULL;
}

static struct error *add_trust_anchor(struct op *op, struct ub_ctx *context)
{
	const char *path = dns_config.trust_anchor;
	if (!dns_validates())
		return NULL;
	struct stat status;
	if (access(path, R_OK) || stat(path, &status))
		return op_fail(op, ERR_INVALID,
			"dns.trust_anchor: %s cannot be read (%s); install dns-root-data, or set "
			"it "
			"to off",
			path, strerror(errno));
	/* Removing a zone that does not exist makes libunbound load its configuration now. */
	if (!S_ISREG(status.st_mode) || !status.st_size || ub_ctx_add_ta_file(context, path) ||
		ub_ctx_zone_remove(context, "none.invalid."))
		return op_fail(op, ERR_INVALID,
			"dns.trust_anchor: %s must contain DS or DNSKEY records", path);
	return NULL;
}

static struct error *configure(
	struct op *op, enum dns_purpose purpose, struct ub_ctx *context, const char **ret_setting)
{
	/* libunbound would write unstructured lines to standard error. */
	int failure = ub_ctx_debugout(context, NULL);
	if (!failure)
		failure = ub_ctx_async(context, true);
	for (size_t i = 0; !failure && i < ARRAY_SIZE(options); i++)
		failure = ub_ctx_set_option(context, options[i][0], options[i][1]);
	if (failure)
		return op_fail(op, ERR_INTERNAL, "libunbound: %s", ub_strerror(failure));
	TRY(add_resolvers(op, context));
	*ret_setting = "dns.trust_anchor";
	TRY(purpose == DNS_FOR_MAIL ? add_trust_anchor(op, context) : add_hosts_file(op, context));
	for (size_t i = 0; !failure && i < ARRAY_SIZE(private_zones); i++)
		failure = ub_ctx_zone_remove(context, private_zones[i]);
	return failure ? op_fail(op, ERR_INTERNAL, "libunbound: %s", ub_strerror(failure)) : NULL;
}

struct error *dns_context_open(struct op *op, enum dns_purpose purpose, struct ub_ctx **ret_context,
	const char **ret_setting)
{
	*ret_setting = "dns.resolvers";
	struct ub_ctx *context = ub_ctx_create();
	if (!context)
		return op_fail(op, ERR_UNAVAILABLE, "libunbound cannot start: %s", strerror(errno));
	struct error *err = configure(op, purpose, context, ret_setting);
	if (err)
		ub_ctx_delete(context);
	else
		*ret_context = context;
	return err;
}

struct error *resolver_check(struct op *op, const char **ret_setting)
{
	struct ub_ctx *context;
	TRY(dns_context_open(op, DNS_FOR_MAIL, &context, ret_setting));
	ub_ctx_delete(context);
	return NULL;
}
