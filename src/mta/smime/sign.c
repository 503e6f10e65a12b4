/* Reads a signer's file, and makes detached signatures. */

#include <errno.h>
#include <openssl/cms.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/buf.h"
#include "base/file_list.h"
#include "base/sync.h"
#include "base/text_file.h"
#include "mta/smime/internal.h"

#define ENDS_SOON_S ((time_t)14 * 86400)
#define NAMED_KEYS_MAX 5
#define KEY_NAME_MAX 250
#define KEY_FILE_MAX KIB(256)

struct signer {
	EVP_PKEY *key;
	X509 *certificate;
	STACK_OF(X509) * chain;
};

const char *smime_key_path(struct arena *arena, struct slice name)
{
	if (!name.len || name.len > KEY_NAME_MAX || slice_find_char(name, '/') < name.len ||
		slice_find_char(name, '\0') < name.len)
		return NULL;
	return arena_printf(
		arena, "%s/" SLICE_FMT ".pem", smime_config.key_directory, SLICE_ARG(name));
}

static void signer_done(struct signer *signer)
{
	EVP_PKEY_free(signer->key);
	X509_free(signer->certificate);
	sk_X509_pop_free(signer->chain, X509_free);
	ERR_clear_error();
}

/* Returns NULL, or why recipients would not accept the signer's signatures. */
static const char *problem_of(const struct signer *signer)
{
	time_t now = (time_t)(clock_realtime_us() / US_PER_S);
	if (!signer->key || !signer->certificate)
		return "expected a certificate and an unencrypted key in PEM";
	if (!EVP_PKEY_is_a(signer->key, "RSA") && !EVP_PKEY_is_a(signer->key, "EC"))
		return "the key must be for RSA or ECDSA";
	if (X509_check_private_key(signer->certificate, signer->key) != 1)
		return "no certificate is that of the key";
	if (X509_check_purpose(signer->certificate, X509_PURPOSE_SMIME_SIGN, 0) <= 0)
		return "the certificate is not for signing mail";
	if (X509_cmp_time(X509_get0_notAfter(signer->certificate), &now) <= 0)
		return "the certificate has expired";
	if (X509_cmp_time(X509_get0_notBefore(signer->certificate), &now) >= 0)
		return "the certificate is not valid yet";
	return NULL;
}

/* Picks the key's certificate that expires last. PKCS #12 has no order, and after a renewal a file
 * may have several certificates for one key. */
static X509 *take_own_certificate(struct signer *signer)
{
	const X509 *best = NULL;
	int index = 0;
	for (int i = 0; signer->key && i < sk_X509_num(signer->chain); i++) {
		const X509 *one = sk_X509_value(signer->chain, i);
		if (X509_check_private_key(one, signer->key) != 1 ||
			(best && ASN1_TIME_compare(
					 X509_get0_notAfter(one), X509_get0_notAfter(best)) <= 0))
			continue;
		best = one;
		index = i;
	}
	return sk_X509_delete(signer->chain, index);
}

/* The caller calls signer_done(), also after a failure. */
static struct error *signer_read(struct op *op, const char *path, struct signer *ret_signer)
{
	struct slice pem;
	char no_password[] = "";
	*ret_signer = (struct signer){0};
	/* A missing directory is an error. Otherwise every user would seem to have no key. */
	if (access(smime_config.key_directory, X_OK) != 0)
		return op_fail(op, ERR_UNAVAILABLE, "cannot open smime.key_directory: %m");
	if (access(path, F_OK) != 0 && errno == ENOENT)
		return op_fail(op, ERR_NOT_FOUND, "there is no file %s", path);
	TRY(error_reclassify(text_file_read(op, path, KEY_FILE_MAX, &pem), ERR_UNAVAILABLE));
	BIO *bio = bio_of(pem);
	ret_signer->key = bio ? PEM_read_bio_PrivateKey(bio, NULL, NULL, no_password) : NULL;
	BIO_free(bio);
	ret_signer->chain = certificates_read(pem);
	ret_signer->certificate = take_own_certificate(ret_signer);
	text_wipe(pem);
	const char *problem = problem_of(ret_signer);
	return problem ? op_fail(op, ERR_UNAVAILABLE, "%s: %s", path, problem) : NULL;
}

struct error *smime_key_check(
	struct op *op, const char *path, struct slice address, bool *ret_has_address)
{
	struct signer signer;
	struct error *err = signer_read(op, path, &signer);
	*ret_has_address = !err && certificate_has_address(signer.certificate, address);
	signer_done(&signer);
	return err;
}

static struct error *check_key_lasts(struct op *op, const char *path)
{
	struct signer signer;
	time_t soon = (time_t)(clock_realtime_us() / US_PER_S) + ENDS_SOON_S;
	struct error *err = signer_read(op, path, &signer);
	if (!err && X509_cmp_time(X509_get0_notAfter(signer.certificate), &soon) <= 0)
		err = op_fail(op, ERR_INVALID, "%s: the certificate expires within 14 days", path);
	signer_done(&signer);
	return err;
}

static void list_bad_keys(struct buf *out)
{
	AUTO_OP(op, "smime");
	const char **paths;
	size_t count, bad = 0;
	const struct error *err =
		file_list(&op, smime_config.key_directory, ".pem", &paths, &count);
	if (err) {
		buf_printf(out, "; %s", err->message);
		return;
	}

	const struct arena_mark mark = arena_mark(&op.arena);
	for (size_t i = 0; i < count; i++) {
		err = check_key_lasts(&op, paths[i]);
		if (err && ++bad <= NAMED_KEYS_MAX)
			buf_printf(out, "; %s", err->message);
		arena_release(&op.arena, mark);
	}
	if (bad > NAMED_KEYS_MAX)
		buf_printf(out, "; and %zu more", bad - NAMED_KEYS_MAX);
}

const char *smime_key_finding(struct arena *arena)
{
	static struct mutex lock = MUTEX_INIT;
	static struct buf bad;
	static uint64_t fresh_until_ns;
	if (!smime_config.key_directory)
		return NULL;

	/* The result is cached for fifty times as long as reading the keys took, so many keys
	 * cannot keep the node busy. */
	AUTO_LOCK(&lock);
	const uint64_t begun_ns = clock_monotonic_ns();
	if (begun_ns >= fresh_until_ns) {
		bad.len = 0;
		list_bad_keys(&bad);
		fresh_until_ns = begun_ns + 50 * (clock_monotonic_ns() - begun_ns);
	}
	return bad.len ? arena_printf(arena,
				 "mail is deferred while its S/MIME key cannot sign, so replace or "
				 "remove these files" SLICE_FMT,
				 SLICE_ARG(buf_as_slice(&bad)))
		       : NULL;
}

static struct error *sign(struct op *op, const struct signer *signer, struct slice entity,
	struct slice *ret_signature)
{
	const unsigned flags = CMS_DETACHED | CMS_BINARY | CMS_PARTIAL | CMS_NOSMIMECAP;
	BIO *content = bio_of(entity);
	CMS_ContentInfo *cms = CMS_sign(NULL, NULL, signer->chain, NULL, flags);
	unsigned char *der = NULL;
	bool is_signed =
		content && cms &&
		CMS_add1_signer(cms, signer->certificate, signer->key, EVP_sha256(), flags) &&
		CMS_final(cms, content, NULL, flags) == 1;
	int length = is_signed ? i2d_CMS_ContentInfo(cms, &der) : 0;
	if (length > 0)
		*ret_signature = arena_dup(&op->arena, slice_of(der, (size_t)length));
	struct error *err =
		length > 0 ? NULL
			   : op_fail(op, ERR_UNAVAILABLE, "cannot sign: %s", openssl_reason());
	OPENSSL_free(der);
	CMS_ContentInfo_free(cms);
	BIO_free(content);
	return err;
}

struct error *smime_sign(
	struct op *op, const char *path, struct slice entity, struct slice *ret_signature)
{
	struct signer signer;
	struct error *err = signer_read(op, path, &signer);
	if (!err)
		err = sign(op, &signer, entity, ret_signature);
	signer_done(&signer);
	return err;
}
