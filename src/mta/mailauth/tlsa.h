#pragma once

/* Compares TLSA records with a certificate chain, as a sender that uses DANE does (RFC 7672). No
 * I/O. */

#include "wire/dns/dns.h"

/* The values are ordered from the worst match to the best. */
enum tlsa_match {
	TLSA_MISMATCH,
	TLSA_CERTIFICATE, /* only the whole certificate matches, which a renewal replaces */
	TLSA_LASTING,     /* the certificate's key or an issuer matches */
};

/* Would an SMTP sender use this TLSA record? Senders ignore the unusable ones. */
bool tlsa_is_usable(struct slice record);

/* `chain` is certificates in DER, the server's first. */
enum tlsa_match tlsa_compare(
	struct arena *arena, const struct dns_answer *records, struct slice chain);

/* Returns "3 1 1 " and the SHA-256 of the server's key. */
const char *tlsa_for_key(struct arena *arena, struct slice chain);
