/* The dns.* settings, and a libunbound context that is configured by them. */

#include "wire/dns/context.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unbound.h>
#include <unistd.h>

#include "base/host.h"
#include "wire/dns/resolver.h"

#define SYSTEM_ANCHOR "/usr/share/dns/root.key"

struct dns_config dns_config = {.trust_anchor = SYSTEM_ANCHOR, .timeout_ms = 10000};

/* clang-format off */
const struct setting dns_settings[] = {
	{"dns.resolvers", SETTING_LIST, &dns_config.resolvers, .default_value = "",
		.help = "Recursive resolvers, separated by commas: ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT. A link-local address ends in %INTERFACE. Empty uses those in /etc/resolv.conf."},
	{"dns.trust_anchor", SETTING_FILE, &dns_config.trust_anchor, .default_value = SYSTEM_ANCHOR,
		.help = "File with the DNSSEC trust anchor as DS or DNSKEY records. The value off disables validation, and with it DANE."},
	{"dns.timeout", SETTING_DURATION, &dns_config.timeout_ms, .default_value = "10 s", .min = 100, .max = 120000,
		.help = "Timeout of one DNS lookup."},
	{},
};
/* clang-format on */

/* libunbound would answer queries in these zones itself, instead of asking the upstream
 * resolver. */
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

/* ---- The upstream resolvers ---- */

uint32_t dns_interface_number(const char *name)
{
	uint32_t number;
	return slice_parse_u32(slice_from_cstr(name), &number) ? number : if_nametoindex(name);
}

/* `host` may end in % and an interface. Its name is looked up for each socket, because an interface
 * may appear after our start, or return with another number. */
static bool add_upstream(
	struct arena *arena, struct dns_setup *setup, struct slice host, uint16_t port)
{
	const size_t end = slice_find_char(host, '%');
	const struct slice interface = slice_from(host, end + 1);
	const char *text = arena_cstr(arena, slice_range(host, 0, end));
	union dns_address v4 = {.v4 = {.sin_family = AF_INET, .sin_port = htons(port)}};
	union dns_address v6 = {.v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}};
	const bool is_v4 = inet_pton(AF_INET, text, &v4.v4.sin_addr) == 1;
	if (!is_v4 && inet_pton(AF_INET6, text, &v6.v6.sin6_addr) != 1)
		return false;
	if (interface.len >= IF_NAMESIZE)
		return false;
	if (setup->count == DNS_UPSTREAMS_MAX)
		return true;

	if (!is_v4 && interface.len) {
		COPY_BYTES(setup->interfaces[setup->count], IF_NAMESIZE - 1, interface);
		v6.v6.sin6_scope_id = dns_interface_number(setup->interfaces[setup->count]);
	}
	setup->upstreams[setup->count++] = is_v4 ? v4 : v6;
	return true;
}

static struct error *add_resolver(struct op *op, struct dns_setup *setup, struct slice entry)
{
	struct host_port parts = {.host = entry, .port = 53};
	const struct slice after = slice_from(entry, slice_find_char(entry, ':'));
	/* An IPv6 address has several colons, so only brackets can give it a port. */
	const bool has_port =
		slice_starts_with(entry, SLICE("[")) ||
		(after.len && slice_find_char(slice_from(after, 1), ':') == after.len - 1);
	if ((has_port && !host_port_parse(entry, &parts)) || !parts.port ||
		!add_upstream(&op->arena, setup, parts.host, parts.port))
		return op_fail(op, ERR_INVALID,
			"dns.resolvers: \"" SLICE_FMT
			"\" must be an IP address, ADDRESS:PORT or [ADDRESS]:PORT",
			SLICE_ARG(entry));
	return NULL;
}

/* Reads the upstream resolvers from resolv.conf. Like the C library, it uses the local host if the
 * file is missing or names no server. */
static struct error *read_resolv_conf(struct op *op, struct dns_setup *setup)
{
	FILE *file = fopen(RESOLV_CONF, "re");
	bool is_valid = true;
	for (char line[1024]; is_valid && file && fgets(line, sizeof(line), file);) {
		const char *at = line + strspn(line, " \t");
		if (strncmp(at, "nameserver", strlen("nameserver")) != 0)
			continue;
		at += strlen("nameserver");
		at += strspn(at, " \t");
		size_t len = strspn(at, "0123456789abcdefABCDEF.:");
		if (at[len] == '%')
			len += strcspn(at + len, " \t\r\n#;");
		is_valid = add_upstream(&op->arena, setup, slice_of(at, len), 53);
	}
	if (file)
		(void)fclose(file);

	if (!is_valid)
		return op_fail(op, ERR_INVALID,
			RESOLV_CONF " cannot be used (syntax error); set dns.resolvers");
	return setup->count ? NULL : add_resolver(op, setup, SLICE("127.0.0.1"));
}

static struct error *read_resolvers(struct op *op, struct dns_setup *setup)
{
	struct slice list = slice_from_cstr(dns_config.resolvers), entry;
	if (!list.len)
		return read_resolv_conf(op, setup);
	while (slice_split(&list, ',', &entry))
		TRY(add_resolver(op, setup, slice_trim(entry)));
	return NULL;
}

/* ---- The context ---- */

static int forward_to(struct arena *arena, struct ub_ctx *context, const union dns_address *address)
{
	const bool is_v4 = address->any.sa_family == AF_INET;
	char text[INET6_ADDRSTRLEN];
	inet_ntop(address->any.sa_family,
		is_v4 ? (const void *)&address->v4.sin_addr : &address->v6.sin6_addr, text,
		sizeof(text));
	const char *scope = is_v4 || !address->v6.sin6_scope_id
				    ? ""
				    : arena_printf(arena, "%%%u", address->v6.sin6_scope_id);
	return ub_ctx_set_fwd(
		context, arena_printf(arena, "%s%s@%u", text, scope,
				 ntohs(is_v4 ? address->v4.sin_port : address->v6.sin6_port)));
}

bool dns_validates(void)
{
	const char *path = dns_config.trust_anchor;
	/* "false" means off too, because a YAML library that rewrites the file turns "off" into
	 * "false". */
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

static struct error *add_trust_anchor(struct op *op, struct ub_ctx *context, const char *path)
{
	if (!*path)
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

struct error *dns_context_configure(
	struct op *op, const struct dns_setup *setup, struct ub_ctx *context)
{
	/* libunbound would write unstructured lines to standard error. */
	int failure = ub_ctx_debugout(context, NULL);
	for (size_t i = 0; !failure && i < ARRAY_SIZE(options); i++)
		failure = ub_ctx_set_option(context, options[i][0], options[i][1]);
	for (size_t i = 0; !failure && i < setup->count; i++)
		failure = forward_to(&op->arena, context, &setup->upstreams[i]);
	if (failure)
		return op_fail(op, ERR_INTERNAL, "libunbound: %s", ub_strerror(failure));

	TRY(setup->purpose == DNS_FOR_MAIL ? add_trust_anchor(op, context, setup->trust_anchor)
					   : add_hosts_file(op, context));
	for (size_t i = 0; !failure && i < ARRAY_SIZE(private_zones); i++)
		failure = ub_ctx_zone_remove(context, private_zones[i]);
	return failure ? op_fail(op, ERR_INTERNAL, "libunbound: %s", ub_strerror(failure)) : NULL;
}

struct error *dns_setup_read(struct op *op, enum dns_purpose purpose, struct dns_setup *ret_setup,
	const char **ret_setting)
{
	*ret_setup = (struct dns_setup){.purpose = purpose};
	*ret_setting = "dns.resolvers";
	TRY(read_resolvers(op, ret_setup));
	if (dns_validates())
		(void)snprintf(ret_setup->trust_anchor, sizeof(ret_setup->trust_anchor), "%s",
			dns_config.trust_anchor);

	/* This context reads only the operator's files, and makes no lookup. */
	struct ub_ctx *context = ub_ctx_create();
	if (!context)
		return op_fail(op, ERR_UNAVAILABLE, "libunbound cannot start: %s", strerror(errno));
	*ret_setting = "dns.trust_anchor";
	struct error *err = dns_context_configure(op, ret_setup, context);
	ub_ctx_delete(context);
	return err;
}

struct error *resolver_check(struct op *op, const char **ret_setting)
{
	struct dns_setup setup;
	return dns_setup_read(op, DNS_FOR_MAIL, &setup, ret_setting);
}
