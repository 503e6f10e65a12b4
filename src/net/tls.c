/* Each certificate has its own OpenSSL context. A connection starts on the default context, and the
 * SNI callback moves it to the first configured certificate that covers the name, or else to a
 * domain's certificate. Configured certificates for that name with other key types are added to the
 * connection, so that OpenSSL can serve both RSA and ECDSA clients. A client that asks for an
 * unknown name gets the default certificate. */

#include "net/tls.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>
#include <xxhash.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/random.h"
#include "net/certificate.h"
#include "net/net_private.h"
#include "net/pem_file.h"
#include "net/tls_private.h"

#define ENDS_SOON_US (14 * 86400 * US_PER_S)

/* A self-signed certificate lasts ten years; it is meant to be replaced long before. */
#define SELF_SIGNED_SECONDS (3650L * 24 * 3600)

/* The first error in OpenSSL's queue is the cause; the later ones are its consequences. */
static struct error *tls_fail(struct op *op, const char *what, const char *path)
{
	unsigned long code = ERR_peek_error();
	const char *reason = ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code))
						    : ERR_reason_error_string(code);
	ERR_clear_error();
	return op_fail(
		op, ERR_INVALID, "%s %s: %s", what, path, reason ? reason : "no reason given");
}

static bool covers(const SSL_CTX *context, struct slice name)
{
	X509 *certificate = SSL_CTX_get0_certificate(context);
	return name.len && certificate &&
	       X509_check_host(certificate, name.ptr, name.len, 0, NULL) == 1;
}

/* NULL: no certificate of the settings covers the name. */
static SSL_CTX *context_for(const struct tls *tls, struct slice name)
{
	for (size_t i = 0; tls && i < tls->count; i++)
		if (covers(tls->contexts[i], name))
			return tls->contexts[i];
	return NULL;
}

static int key_type_of(const SSL_CTX *context)
{
	return EVP_PKEY_get_base_id(SSL_CTX_get0_privatekey(context));
}

/* Finds the contexts whose certificates may be served for this SNI name, which may be empty, and
 * returns their number. Each has a different key type, and the first is the one to use. */
static size_t identities_for(
	struct tls *tls, struct slice name, SSL_CTX *ret[static NET_KEY_TYPES_MAX])
{
	size_t count = 1;
	ret[0] = context_for(tls, name);
	struct domain_certificate *domain = ret[0] ? NULL : tls_domain_for(tls, name);
	if (domain)
		ret[0] = tls_domain_context(tls, domain);
	if (!ret[0]) {
		ret[0] = tls->contexts[0];
		name = slice_from_cstr(net_server_name());
	}

	for (size_t i = 0; i < tls->count && count < NET_KEY_TYPES_MAX; i++) {
		bool is_new_type = true;
		for (size_t k = 0; k < count; k++)
			is_new_type &= key_type_of(ret[k]) != key_type_of(tls->contexts[i]);
		if (is_new_type && covers(ret[0], name) && covers(tls->contexts[i], name))
			ret[count++] = tls->contexts[i];
	}
	return count;
}

/* The SNI callback. It gives the connection every certificate for the name, and OpenSSL then picks
 * the one that suits the client's algorithms. */
static int choose_certificate(SSL *ssl, int *alert, void *argument)
{
	struct tls *tls = argument;
	SSL_CTX *identities[NET_KEY_TYPES_MAX];
	const struct slice name =
		slice_from_cstr(SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name));
	const size_t count = identities_for(tls, name, identities);
	const bool is_known = identities[0] != tls->contexts[0] || covers(identities[0], name);
	if (is_known)
		SSL_set_SSL_CTX(ssl, identities[0]);

	for (size_t i = 1; i < count; i++) {
		STACK_OF(X509) *chain = NULL;
		SSL_CTX_get0_chain_certs(identities[i], &chain);
		if (SSL_use_cert_and_key(ssl, SSL_CTX_get0_certificate(identities[i]),
			    SSL_CTX_get0_privatekey(identities[i]), chain, 1) != 1) {
			*alert = SSL_AD_INTERNAL_ERROR;
			return SSL_TLSEXT_ERR_ALERT_FATAL;
		}
	}
	return is_known ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

static SSL_CTX *context_new(struct tls *tls)
{
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());
	assert(context);
	SSL_CTX_set_min_proto_version(
		context, net_config.tls_min_version == 1 ? TLS1_3_VERSION : TLS1_2_VERSION);
	SSL_CTX_set_options(context, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |
					     SSL_OP_CIPHER_SERVER_PREFERENCE |
					     SSL_OP_IGNORE_UNEXPECTED_EOF);
	/* An idle connection frees its record buffers. */
	SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
					  SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	SSL_CTX_set_session_id_context(context, (const unsigned char *)"holdfast", 8);
	SSL_CTX_set_tlsext_servername_callback(context, choose_certificate);
	SSL_CTX_set_tlsext_servername_arg(context, tls);
	return context;
}

struct error *tls_context_load(struct op *op, struct tls *tls, const char *certificate_path,
	const char *key_path, SSL_CTX **ret_context)
{
	ERR_clear_error();
	SSL_CTX *context = context_new(tls);
	struct error *err = tls_policy_configure(op, context);
	if (!err)
		err = pem_use_identity(op, context, certificate_path, key_path);
	if (err)
		SSL_CTX_free(context);
	else
		*ret_context = context;
	return err;
}

static struct error *tls_add(
	struct op *op, struct tls *tls, const char *certificate_path, const char *key_path)
{
	SSL_CTX *context = NULL;
	TRY(tls_context_load(op, tls, certificate_path, key_path, &context));
	*ARENA_PUSH(&tls->arena, tls->contexts, tls->count) = context;
	return NULL;
}

/* "cert.pem:key.pem, cert2.pem:key2.pem" */
static struct error *tls_add_more(struct op *op, struct tls *tls, const char *list)
{
	struct slice rest = slice_from_cstr(list), pair;
	while (slice_split(&rest, ',', &pair)) {
		pair = slice_trim(pair);
		if (!pair.len)
			continue;
		size_t colon = slice_find_char(pair, ':');
		if (colon == pair.len)
			return op_fail(op, ERR_INVALID,
				"tls.more_certificates: \"" SLICE_FMT "\" is not certificate:key",
				SLICE_ARG(pair));
		TRY(tls_add(op, tls, arena_cstr(&op->arena, slice_range(pair, 0, colon)),
			arena_cstr(&op->arena, slice_from(pair, colon + 1))));
	}
	return NULL;
}

static struct error *tls_fill(struct op *op, struct tls *tls)
{
	TRY(tls_policy_read(op, &tls->policy));
	TRY(tls_add(op, tls, net_config.tls_certificate, net_config.tls_key));
	TRY(tls_add_more(op, tls, net_config.tls_more_certificates));
	tls_add_domains(op, tls);
	return NULL;
}

uint64_t tls_digest_file(uint64_t digest, const char *path)
{
	struct stat status;
	if (!path || stat(path, &status) != 0)
		return digest;
	const uint64_t facts[] = {status.st_ino, (uint64_t)status.st_size,
		(uint64_t)status.st_mtim.tv_sec, (uint64_t)status.st_mtim.tv_nsec};
	return XXH3_64bits_withSeed(facts, sizeof(facts), digest);
}

uint64_t tls_digest_files(struct arena *arena)
{
	const char *const paths[] = {net_config.tls_certificate, net_config.tls_key,
		net_config.tls_client_ca, net_config.tls_client_crl};
	struct slice rest = slice_from_cstr(net_config.tls_more_certificates), pair, path;
	uint64_t digest = 0;
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
		digest = tls_digest_file(digest, paths[i]);
	while (slice_split(&rest, ',', &pair))
		while (slice_split(&pair, ':', &path))
			digest = tls_digest_file(digest, arena_cstr(arena, slice_trim(path)));
	return tls_digest_domain_files(arena, digest);
}

uint64_t tls_files_digest(const struct tls *tls)
{
	return tls->files_digest;
}

struct error *tls_open(struct op *op, struct tls **ret_tls)
{
	if (!net_config.tls_certificate) {
		*ret_tls = NULL;
		return NULL;
	}
	if (!net_config.tls_key)
		return op_fail(op, ERR_INVALID, "tls.certificate is set, but tls.key is not");
	if (net_config.tls_self_sign && access(net_config.tls_certificate, F_OK) != 0 &&
		errno == ENOENT)
		TRY(tls_self_sign(op, net_config.tls_certificate, net_config.tls_key, TLS_KEY_ECDSA,
			net_server_name()));
	struct tls *tls = HEAP_NEW(struct tls);
	*tls = (struct tls){.files_digest = tls_digest_files(&op->arena), .references = 1};
	mutex_init(&tls->lock);
	arena_init(&tls->arena);
	struct error *err = tls_fill(op, tls);
	if (err) {
		tls_unref(tls);
		return err;
	}
	*ret_tls = tls;
	return NULL;
}

struct tls *tls_ref(struct tls *tls)
{
	if (tls)
		__atomic_fetch_add(&tls->references, 1, __ATOMIC_RELAXED);
	return tls;
}

void tls_unref(struct tls *tls)
{
	if (!tls || __atomic_fetch_sub(&tls->references, 1, __ATOMIC_ACQ_REL) != 1)
		return;
	for (size_t i = 0; i < tls->count; i++)
		SSL_CTX_free(tls->contexts[i]);
	for (size_t i = 0; i < tls->domain_count; i++) {
		SSL_CTX_free(tls->domains[i].context);
		X509_free(tls->domains[i].certificate);
	}
	hash_map_done(&tls->names);
	arena_done(&tls->arena);
	mutex_done(&tls->lock);
	free(tls);
}

uint64_t tls_certificate_end_us(const X509 *certificate)
{
	struct tm end = {0};
	if (!certificate || ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1)
		return UINT64_MAX;
	time_t seconds = timegm(&end);
	return seconds > 0 ? (uint64_t)seconds * US_PER_S : 1;
}

/* True if less than 14 days and less than a sixth of the lifetime are left. ACME clients renew when
 * a third is left, so by now the renewal has failed or is done by hand. */
bool tls_ends_soon(const X509 *certificate)
{
	int days, seconds;
	if (!certificate || !ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(certificate),
				    X509_get0_notAfter(certificate)))
		return false;
	const uint64_t lifetime_us =
		(uint64_t)MAX_OF((int64_t)days * 86400 + seconds, 0) * US_PER_S;
	return tls_certificate_end_us(certificate) <=
	       clock_realtime_us() + MIN_OF(lifetime_us / 6, ENDS_SOON_US);
}

uint64_t tls_near_end_us(const struct tls *tls)
{
	uint64_t end_us = UINT64_MAX;
	for (size_t i = 0; tls && i < tls->count; i++)
		if (tls_ends_soon(SSL_CTX_get0_certificate(tls->contexts[i])))
			end_us = MIN_OF(end_us,
				tls_certificate_end_us(SSL_CTX_get0_certificate(tls->contexts[i])));
	return end_us == UINT64_MAX ? 0 : end_us;
}

uint64_t tls_end_us(const struct tls *tls)
{
	uint64_t end_us = UINT64_MAX;
	for (size_t i = 0; tls && i < tls->count; i++)
		end_us = MIN_OF(
			end_us, tls_certificate_end_us(SSL_CTX_get0_certificate(tls->contexts[i])));
	return end_us == UINT64_MAX ? 0 : end_us;
}

static enum certificate_state state_of(X509 *certificate)
{
	const ASN1_TIME *end = X509_get0_notAfter(certificate);
	int days, seconds, days_left, seconds_left;
	if (X509_self_signed(certificate, 0) == 1)
		return CERTIFICATE_SELF_SIGNED;
	bool is_fresh =
		ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(certificate), end) &&
		ASN1_TIME_diff(&days_left, &seconds_left, NULL, end) &&
		3 * (days_left * INT64_C(86400) + seconds_left) > days * INT64_C(86400) + seconds;
	return is_fresh ? CERTIFICATE_OK : CERTIFICATE_EXPIRING;
}

struct certificate_info net_certificate_for(struct net *net, struct slice name)
{
	struct certificate_info info = {CERTIFICATE_MISSING};
	struct tls *tls = net_tls(net);
	const SSL_CTX *context = context_for(tls, name);
	const struct domain_certificate *domain = context ? NULL : tls_domain_for(tls, name);
	X509 *certificate = context ? SSL_CTX_get0_certificate(context) : NULL;
	if (domain && !tls_domain_failure(tls, domain))
		certificate = domain->certificate;
	if (certificate)
		info = (struct certificate_info){
			state_of(certificate), tls_certificate_end_us(certificate)};
	tls_unref(tls);
	return info;
}

static void append_der(struct buf *out, const X509 *certificate)
{
	unsigned char *der = NULL;
	const int size = i2d_X509(certificate, &der);
	assert(size > 0);
	buf_append(out, slice_of(der, (size_t)size));
	OPENSSL_free(der);
}

size_t net_served_chains(struct arena *arena, struct net *net, struct slice name,
	struct slice ret_chains[static NET_KEY_TYPES_MAX])
{
	SSL_CTX *identities[NET_KEY_TYPES_MAX];
	struct tls *tls = net_tls(net);
	const size_t count = tls ? identities_for(tls, name, identities) : 0;
	for (size_t i = 0; i < count; i++) {
		struct buf der = buf_in(arena);
		STACK_OF(X509) *issuers = NULL;
		SSL_CTX_get0_chain_certs(identities[i], &issuers);
		append_der(&der, SSL_CTX_get0_certificate(identities[i]));
		for (int k = 0; k < sk_X509_num(issuers); k++)
			append_der(&der, sk_X509_value(issuers, k));
		ret_chains[i] = buf_as_slice(&der);
	}
	tls_unref(tls);
	return count;
}

struct error *net_check_tls_policy(struct op *op)
{
	struct tls_policy policy;
	TRY(tls_policy_read(op, &policy));
	SSL_CTX *context = context_new(NULL);
	struct error *err = tls_policy_configure(op, context);
	SSL_CTX_free(context);
	return err;
}

SSL *tls_accept(struct tls *tls, uint16_t local_port)
{
	SSL *ssl = SSL_new(tls->contexts[0]);
	if (!ssl || tls_policy_apply(&tls->policy, ssl, local_port))
		return ssl;
	SSL_free(ssl);
	return NULL;
}

static bool add_extension(X509 *certificate, int nid, const char *value)
{
	X509V3_CTX context;
	X509V3_set_ctx_nodb(&context);
	X509V3_set_ctx(&context, certificate, certificate, NULL, NULL, 0);
	X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
	if (!extension)
		return false;
	int added = X509_add_ext(certificate, extension, -1);
	X509_EXTENSION_free(extension);
	return added == 1;
}

static bool certificate_fill(struct op *op, X509 *certificate, EVP_PKEY *key, const char *name)
{
	X509_NAME *subject = X509_get_subject_name(certificate);
	const char *names =
		arena_printf(&op->arena, "DNS:%s,DNS:localhost,IP:127.0.0.1,IP:::1", name);
	return X509_set_version(certificate, 2) == 1 &&
	       ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), random_u64() >> 1) ==
		       1 &&
	       X509_gmtime_adj(X509_getm_notBefore(certificate), -3600) &&
	       X509_gmtime_adj(X509_getm_notAfter(certificate), SELF_SIGNED_SECONDS) &&
	       X509_NAME_add_entry_by_txt(
		       subject, "CN", MBSTRING_UTF8, (const unsigned char *)name, -1, -1, 0) == 1 &&
	       X509_set_issuer_name(certificate, subject) == 1 &&
	       X509_set_pubkey(certificate, key) == 1 &&
	       add_extension(certificate, NID_subject_alt_name, names) &&
	       add_extension(certificate, NID_basic_constraints, "CA:FALSE") &&
	       X509_sign(certificate, key, EVP_sha256()) > 0;
}

static FILE *create_file(const char *path, mode_t mode)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	if (fd < 0)
		return NULL;
	FILE *file = fdopen(fd, "w");
	if (!file)
		close(fd);
	return file;
}

static const char *made_files[2];
static size_t made_count;

size_t net_made_files(const char *ret_files[static 2])
{
	memcpy(ret_files, made_files, sizeof(made_files));
	return made_count;
}

/* Called only at start-up, so it needs no lock. */
static void note_made(const char *path)
{
	if (made_count < ARRAY_SIZE(made_files))
		made_files[made_count++] = path;
}

static struct error *write_key(struct op *op, const char *path, EVP_PKEY *key)
{
	FILE *file = create_file(path, 0600);
	if (!file)
		return op_fail(op, ERR_UNAVAILABLE, "create %s: %s", path, strerror(errno));
	note_made(path);
	bool good = PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1;
	if (fclose(file) != 0 || !good)
		return tls_fail(op, "write", path);
	return NULL;
}

static struct error *write_certificate(struct op *op, const char *path, X509 *certificate)
{
	FILE *file = create_file(path, 0644);
	if (!file)
		return op_fail(op, ERR_UNAVAILABLE, "create %s: %s", path, strerror(errno));
	note_made(path);
	bool good = PEM_write_X509(file, certificate) == 1;
	if (fclose(file) != 0 || !good)
		return tls_fail(op, "write", path);
	return NULL;
}

/* An existing key is never replaced: it may be the operator's, whose certificate is merely
 * missing. */
static struct error *key_get(
	struct op *op, const char *path, enum tls_key_type type, EVP_PKEY **ret_key)
{
	if (access(path, F_OK) == 0)
		return pem_read_key(op, path, ret_key);
	EVP_PKEY *key = type == TLS_KEY_RSA ? EVP_RSA_gen(2048) : EVP_EC_gen("P-256");
	if (!key)
		return tls_fail(op, "create a key for", path);
	struct error *err = write_key(op, path, key);
	if (err) {
		EVP_PKEY_free(key);
		return err;
	}
	*ret_key = key;
	return NULL;
}

struct error *tls_self_sign(struct op *op, const char *certificate_path, const char *key_path,
	enum tls_key_type type, const char *name)
{
	EVP_PKEY *key = NULL;
	TRY(key_get(op, key_path, type, &key));
	X509 *certificate = X509_new();
	assert(certificate);
	struct error *err = certificate_fill(op, certificate, key, name)
				    ? write_certificate(op, certificate_path, certificate)
				    : tls_fail(op, "create a certificate for", name);
	X509_free(certificate);
	EVP_PKEY_free(key);
	if (!err)
		log_info(op, "certificate-made", FIELD_TEXT("name", name),
			FIELD_TEXT("file", certificate_path));
	return err;
}
