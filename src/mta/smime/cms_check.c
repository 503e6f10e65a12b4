/* Checks a CMS signature, its signers' certificates, and that one of them names the author. */

#include <openssl/cms.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "mta/smime/internal.h"

#define SIGNERS_MAX 8
#define CERTIFICATES_MAX 32
#define CHAIN_DEPTH_MAX 8
/* 112 bits: no RSA key below 2048 bits, and no certificate that is signed with SHA-1. */
#define SECURITY_LEVEL 2
#define DIGEST_BYTES_MIN 28

struct checking {
	struct arena *arena;
	const struct signed_message *message;
	int64_t now_s;
	CMS_ContentInfo *cms;
	STACK_OF(X509) * carried, *trusted, *signers;
	STACK_OF(X509_CRL) * crls;
};

static struct smime_verdict verdict_of(enum smime_result result, const char *detail)
{
	return (struct smime_verdict){result, slice_from_cstr(detail)};
}

/* Returns NULL, or what is wrong with the form of the CMS structure. */
static const char *form_problem(const struct checking *c)
{
	STACK_OF(CMS_SignerInfo) *infos = CMS_get0_SignerInfos(c->cms);
	if (sk_CMS_SignerInfo_num(infos) > SIGNERS_MAX ||
		sk_X509_num(c->carried) > CERTIFICATES_MAX)
		return "too many signers or certificates";
	/* If a message has both detached and embedded content, a mail program might show the
	 * content that was not checked. */
	if ((CMS_is_detached(c->cms) == 1) != c->message->is_detached ||
		OBJ_obj2nid(CMS_get0_eContentType(c->cms)) != NID_pkcs7_data)
		return "the signature is not for this content";
	return NULL;
}

enum strength { STRONG, WEAK, UNSUPPORTED };

static enum strength weakest_algorithm(const struct checking *c)
{
	STACK_OF(CMS_SignerInfo) *infos = CMS_get0_SignerInfos(c->cms);
	enum strength weakest = STRONG;
	for (int i = 0; i < sk_CMS_SignerInfo_num(infos); i++) {
		X509_ALGOR *hashing, *signing;
		CMS_SignerInfo_get0_algs(
			sk_CMS_SignerInfo_value(infos, i), NULL, NULL, &hashing, &signing);
		const EVP_MD *digest = EVP_get_digestbyobj(hashing->algorithm);
		const int kind = OBJ_obj2nid(signing->algorithm);
		if (!digest || kind == NID_undef || kind == NID_ED25519 || kind == NID_ED448)
			return UNSUPPORTED;
		if (EVP_MD_get_size(digest) < DIGEST_BYTES_MIN)
			weakest = WEAK;
	}
	return weakest;
}

static const char *signature_problem(const struct checking *c)
{
	BIO *content = c->message->is_detached ? bio_of(c->message->content) : NULL;
	int status = CMS_verify(
		c->cms, c->trusted, NULL, content, NULL, CMS_BINARY | CMS_NO_SIGNER_CERT_VERIFY);
	BIO_free(content);
	return status == 1 ? NULL : openssl_reason();
}

/* Lets a chain pass that only lacks a current revocation list, and records that lack for a
 * certificate which names a source of such lists or an OCSP responder. A trusted certificate needs
 * none. */
static int tolerate_missing_crl(int is_valid, X509_STORE_CTX *context)
{
	const int error = X509_STORE_CTX_get_error(context);
	if (is_valid ||
		(error != X509_V_ERR_UNABLE_TO_GET_CRL && error != X509_V_ERR_CRL_HAS_EXPIRED))
		return is_valid;
	const X509 *certificate = X509_STORE_CTX_get_current_cert(context);
	bool *lacks_crl = X509_STORE_CTX_get_app_data(context);
	if (X509_STORE_CTX_get_error_depth(context) < X509_STORE_CTX_get_num_untrusted(context))
		*lacks_crl |=
			error == X509_V_ERR_CRL_HAS_EXPIRED ||
			X509_get_ext_by_NID(certificate, NID_crl_distribution_points, -1) >= 0 ||
			X509_get_ext_by_NID(certificate, NID_info_access, -1) >= 0;
	return 1;
}

static const char *trust_problem(const struct checking *c, X509 *signer, bool *ret_lacks_crl)
{
	*ret_lacks_crl = false;
	X509_STORE_CTX *context = X509_STORE_CTX_new();
	const char *problem = "the certificate cannot be checked";
	if (context && X509_STORE_CTX_init(context, NULL, signer, c->carried) &&
		X509_STORE_CTX_set_default(context, "smime_sign")) {
		X509_VERIFY_PARAM *parameters = X509_STORE_CTX_get0_param(context);
		X509_STORE_CTX_set0_trusted_stack(context, c->trusted);
		X509_VERIFY_PARAM_set_time(parameters, (time_t)c->now_s);
		X509_VERIFY_PARAM_set_depth(parameters, CHAIN_DEPTH_MAX);
		X509_VERIFY_PARAM_set_auth_level(parameters, SECURITY_LEVEL);
		/* smime.ca_file may contain an intermediate authority, or a single correspondent's
		 * certificate. */
		X509_VERIFY_PARAM_set_flags(parameters, X509_V_FLAG_PARTIAL_CHAIN |
								X509_V_FLAG_CRL_CHECK |
								X509_V_FLAG_CRL_CHECK_ALL);
		X509_STORE_CTX_set0_crls(context, c->crls);
		X509_STORE_CTX_set_app_data(context, ret_lacks_crl);
		X509_STORE_CTX_set_verify_cb(context, tolerate_missing_crl);
		problem =
			X509_verify_cert(context) == 1
				? NULL
				: X509_verify_cert_error_string(X509_STORE_CTX_get_error(context));
	}
	X509_STORE_CTX_free(context);
	return problem;
}

/* A subject is never cut short, because its start might match a rule that the whole does not. */
static struct smime_verdict pass(const struct checking *c, const X509 *signer, bool lacks_crl)
{
	struct smime_verdict verdict =
		verdict_of(SMIME_FAIL, "the subject is malformed or too long");
	BIO *out = BIO_new(BIO_s_mem());
	char *text;
	if (out && X509_NAME_print_ex(out, X509_get_subject_name(signer), 0,
			   XN_FLAG_RFC2253 & ~(unsigned long)ASN1_STRFLGS_ESC_MSB) >= 0) {
		size_t length = (size_t)BIO_get_mem_data(out, &text);
		if (length <= SMIME_DETAIL_MAX)
			verdict = (struct smime_verdict){
				SMIME_PASS, arena_dup(c->arena, slice_of(text, length)), lacks_crl};
	}
	BIO_free(out);
	return verdict;
}

/* Every signature must be intact, and one signer must be both trusted and the author. */
static struct smime_verdict check(struct checking *c)
{
	const char *problem = form_problem(c);
	const enum strength strength = weakest_algorithm(c);
	if (!problem && strength != UNSUPPORTED)
		problem = signature_problem(c);
	if (problem)
		return verdict_of(SMIME_FAIL, problem);
	if (strength != STRONG)
		return verdict_of(SMIME_UNTRUSTED, "the algorithm is weak or not supported");

	struct smime_verdict verdict = verdict_of(SMIME_FAIL, "there is no signer");
	c->signers = CMS_get0_signers(c->cms);
	for (int i = 0; i < sk_X509_num(c->signers); i++) {
		X509 *signer = sk_X509_value(c->signers, i);
		bool lacks_crl;
		problem = trust_problem(c, signer, &lacks_crl);
		if (!problem && certificate_has_address(signer, c->message->author))
			return pass(c, signer, lacks_crl);
		if (problem)
			verdict = verdict_of(SMIME_UNTRUSTED, problem);
		else
			verdict = verdict_of(SMIME_MISMATCH,
				c->message->author.len ? "the certificate lacks the address in From"
						       : "the message does not have one author");
	}
	return verdict;
}

struct smime_verdict cms_check(struct arena *arena, const struct signed_message *message,
	struct slice authorities, int64_t now_s)
{
	const unsigned char *der = (const unsigned char *)message->signature.ptr;
	struct checking c = {.arena = arena, .message = message, .now_s = now_s};
	struct smime_verdict verdict = verdict_of(SMIME_FAIL, "the signature is malformed");
	c.cms = der ? d2i_CMS_ContentInfo(NULL, &der, (long)message->signature.len) : NULL;
	if (c.cms && OBJ_obj2nid(CMS_get0_type(c.cms)) == NID_pkcs7_signed) {
		c.carried = CMS_get1_certs(c.cms);
		c.trusted = certificates_read(authorities);
		c.crls = crls_read(authorities);
		verdict = sk_X509_num(c.trusted) > 0
				  ? check(&c)
				  : verdict_of(SMIME_TEMPERROR, "smime.ca_file has no certificate");
	} else if (c.cms && !message->is_detached) {
		verdict = verdict_of(SMIME_NONE, ""); /* encrypted or compressed */
	}
	sk_X509_free(c.signers);
	sk_X509_CRL_pop_free(c.crls, X509_CRL_free);
	sk_X509_pop_free(c.trusted, X509_free);
	sk_X509_pop_free(c.carried, X509_free);
	CMS_ContentInfo_free(c.cms);
	ERR_clear_error();
	return verdict;
}
