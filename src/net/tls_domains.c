/* The certificates in the folder "domains", which serve the web names of hosted domains. */

#include <glob.h>
#include <libgen.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/text_file.h"
#include "net/certificate.h"
#include "net/net_private.h"
#include "net/pem_file.h"
#include "net/tls_private.h"

/* Only this many domains get their SSL_CTX at once, because each takes milliseconds to create. The
 * others get theirs when a client first asks for them. */
#define EAGER_DOMAINS_MAX 50
#define HOST_NAME_SIZE 256

static struct slice fold_name(char buffer[static HOST_NAME_SIZE], struct slice name)
{
	name.len = MIN_OF(name.len, (size_t)HOST_NAME_SIZE);
	for (size_t i = 0; i < name.len; i++)
		buffer[i] = ascii_lower(AT(name, i));
	return slice_of(buffer, name.len);
}

struct domain_certificate *tls_domain_for(const struct tls *tls, struct slice name)
{
	char buffer[HOST_NAME_SIZE];
	name = fold_name(buffer, name);
	const size_t dot = slice_find_char(name, '.');
	if (!tls || !dot)
		return NULL;
	struct domain_certificate *exact = hash_map_find(&tls->names, name);
	buffer[dot - 1] = '*';
	return exact ? exact : hash_map_find(&tls->names, slice_from(name, dot - 1));
}

static const char *beside(struct arena *arena, const char *path, const char *name)
{
	return arena_printf(arena, "%s/%s", dirname(arena_printf(arena, "%s", path)), name);
}

static glob_t find_domain_certificates(struct arena *arena)
{
	glob_t found = {0};
	if (net_config.tls_certificate)
		(void)glob(beside(arena, net_config.tls_certificate, "domains/*/fullchain.pem"), 0,
			NULL, &found);
	return found;
}

/* Returns the domain's context, which it loads at the first call, or NULL if the certificate cannot
 * be used. */
SSL_CTX *tls_domain_context(struct tls *tls, struct domain_certificate *domain)
{
	AUTO_LOCK(&tls->lock);
	if (domain->context || domain->failure)
		return domain->context;
	AUTO_OP(op, "certificate");
	struct error *err = tls_context_load(&op, tls, domain->path,
		beside(&op.arena, domain->path, "privkey.pem"), &domain->context);
	if (err)
		domain->failure = arena_printf(&tls->arena, "%s", error_chain(&op.arena, err));
	/* An error left in OpenSSL's queue would be taken for a failure of the handshake. */
	ERR_clear_error();
	return domain->context;
}

static void index_name(struct tls *tls, struct domain_certificate *domain, const ASN1_STRING *text)
{
	char buffer[HOST_NAME_SIZE];
	const struct slice name = fold_name(
		buffer, slice_of(ASN1_STRING_get0_data(text), (size_t)ASN1_STRING_length(text)));
	if (!hash_map_find(&tls->names, name))
		hash_map_put(&tls->names, name, domain);
}

static void index_names(struct tls *tls, struct domain_certificate *domain)
{
	GENERAL_NAMES *names =
		X509_get_ext_d2i(domain->certificate, NID_subject_alt_name, NULL, NULL);
	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
		if (name->type == GEN_DNS)
			index_name(tls, domain, name->d.dNSName);
	}

	const X509_NAME *subject = X509_get_subject_name(domain->certificate);
	const int at = names ? -1 : X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
	if (at >= 0)
		index_name(tls, domain, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
	GENERAL_NAMES_free(names);
}

/* A domain's certificate serves only its web names, so a bad one must not stop the mail. */
void tls_add_domains(struct op *op, struct tls *tls)
{
	glob_t found = find_domain_certificates(&op->arena);
	tls->domains = ARENA_ARRAY(&tls->arena, struct domain_certificate, found.gl_pathc + 1);
	tls->domain_count = found.gl_pathc;
	for (size_t i = 0; i < found.gl_pathc; i++) {
		AUTO_OP(reading, "certificate");
		struct domain_certificate *domain = &tls->domains[i];
		domain->path = arena_printf(&tls->arena, "%s", found.gl_pathv[i]);
		struct error *err =
			pem_read_certificate(&reading, domain->path, &domain->certificate);
		if (err)
			domain->failure =
				arena_printf(&tls->arena, "%s", error_chain(&reading.arena, err));
		else if (i >= EAGER_DOMAINS_MAX || tls_domain_context(tls, domain))
			index_names(tls, domain);
	}
	globfree(&found);
}

uint64_t tls_digest_domain_files(struct arena *arena, uint64_t digest)
{
	glob_t found = find_domain_certificates(arena);
	for (size_t i = 0; i < found.gl_pathc; i++)
		digest = tls_digest_file(tls_digest_file(digest, found.gl_pathv[i]),
			beside(arena, found.gl_pathv[i], "privkey.pem"));
	globfree(&found);
	return digest;
}

const char *tls_domain_failure(struct tls *tls, const struct domain_certificate *domain)
{
	AUTO_LOCK(&tls->lock);
	return domain->failure;
}

/* Returns the hosted domain of a name such as "autoconfig.DOMAIN", as get-certificate groups the
 * names. Any other name is one of the server's own, and gives an empty result. */
static struct slice domain_of_web_name(struct slice name)
{
	static const char *const labels[] = {"autoconfig.", "autodiscover.", "mta-sts."};
	for (size_t i = 0; i < ARRAY_SIZE(labels); i++)
		if (slice_starts_with(name, slice_from_cstr(labels[i])))
			return slice_from(name, strlen(labels[i]));
	return SLICE_NONE;
}

static void add_failed_renewals(struct op *op, struct certificate_problems *problems)
{
	const char *path = beside(&op->arena, net_config.tls_certificate, "renewal-failed");
	struct slice names;
	if (access(path, F_OK) != 0)
		return;
	if (text_file_read(op, path, MIB(16), &names))
		names = SLICE("some names");
	names = slice_trim(names);
	for (struct slice name; slice_split(&names, ',', &name);)
		*ARENA_PUSH(&op->arena, problems->items,
			problems->count) = (struct certificate_problem){domain_of_web_name(name),
			arena_printf(&op->arena,
				"the last attempt to get a certificate for " SLICE_FMT
				" failed (%s); run /usr/share/holdfast/get-certificate to see why",
				SLICE_ARG(slice_range(name, 0, HEALTH_DETAIL_MAX)), path)};
}

struct certificate_problems net_certificate_problems(struct op *op, struct net *net)
{
	struct certificate_problems problems = {0};
	struct tls *tls = net_tls(net);
	const uint64_t now_us = clock_realtime_us();
	if (!tls)
		return problems;
	add_failed_renewals(op, &problems);

	for (size_t i = 0; i < tls->domain_count; i++) {
		const struct domain_certificate *one = &tls->domains[i];
		const char *failure = tls_domain_failure(tls, one);
		const uint64_t end_us = tls_certificate_end_us(one->certificate);
		if (!failure && !tls_ends_soon(one->certificate))
			continue;
		const char *domain = basename(dirname(arena_printf(&op->arena, "%s", one->path)));
		const char *text =
			failure ? arena_printf(&op->arena,
					  "a domain's certificate cannot be used; replace or "
					  "remove its folder: %s",
					  failure)
				: arena_printf(&op->arena,
					  "the certificate of the domain %s %s; renew it, or "
					  "remove its folder",
					  domain,
					  end_us <= now_us ? "has expired" : "expires soon");
		*ARENA_PUSH(&op->arena, problems.items, problems.count) =
			(struct certificate_problem){slice_from_cstr(domain), text};
	}
	tls_unref(tls);
	return problems;
}
