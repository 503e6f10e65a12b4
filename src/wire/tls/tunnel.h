#pragma once

/* A TLS client in a confined child. It gets a connected socket, and the caller gets another that
 * carries the plain bytes.
 *
 * ERR_INTERNAL from these functions means that the child has failed. That says nothing about the
 * peer, so it is never a reason to go on without TLS. */

#include "base/confined/child.h"
#include "wire/tls/authorities.h"

struct tunnel_peer {
	const char *ca_file;      /* NULL: the system's authorities */
	const char *const *names; /* that the certificate may have; the first is sent in SNI */
	size_t name_count;
	bool uses_dane;
	const struct slice *tlsa; /* the data of usable TLSA records */
	size_t tlsa_count;
};

struct tunnel {
	struct child child;
	/* Why it has ended, once that is known. */
	enum error_kind ending_kind;
	char ending[200];
};

/* Begins the handshake, and replaces the non-blocking *socket by the plain one. */
MUST_CHECK struct error *tunnel_open(
	struct op *op, const struct tunnel_peer *peer, int *socket, struct tunnel *ret_tunnel);

/* Ends the handshake, once the child's channel is readable. *ret_fault says what is wrong with the
 * certificate, or is NULL. ERR_UNAVAILABLE: the handshake has failed. */
MUST_CHECK struct error *tunnel_verdict(
	struct op *op, struct tunnel *tunnel, const char **ret_fault);

/* Takes the failure or timeout of a wait or of the plain socket, and returns its real cause. */
MUST_CHECK struct error *tunnel_explain(struct op *op, struct tunnel *tunnel, struct error *err);

/* ---- Between the two sides ---- */

extern struct child_kind tunnel_child;

/* The first byte of a child's message. The rest is text. */
enum tunnel_news {
	TUNNEL_MALFORMED,
	TUNNEL_IS_OPEN,      /* the fault of the certificate, if any */
	TUNNEL_HAS_ENDED,    /* what the peer did */
	TUNNEL_IS_ALIVE,     /* the answer to any message after the first */
	TUNNEL_CANNOT_BEGIN, /* what failed before the first write to the peer */
};

enum tunnel_news tunnel_news_decode(
	struct arena *arena, struct slice message, const char **ret_text);
