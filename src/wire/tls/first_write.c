#include "wire/tls/first_write.h"

#include <errno.h>
#include <poll.h>

static bool was_tried, has_alerted;

/* Two writes do not count: the alert with which OpenSSL announces its own failure, and one that our
 * seccomp filter refuses with EPERM. */
static long on_bio(BIO *bio, int operation, const char *bytes, size_t len, int number, long other,
	int result, size_t *processed)
{
	if (operation == BIO_CB_WRITE)
		errno = 0;
	if (operation != (BIO_CB_WRITE | BIO_CB_RETURN) || !len)
		return result;

	if (*bytes == SSL3_RT_ALERT)
		has_alerted = true;
	else
		was_tried |= result > 0 || errno != EPERM;
	return result;
}

/* libcurl makes the connection's BIO itself, and this is the first callback that can reach it. */
static void on_state(const SSL *ssl, int where, int result)
{
	if (where & SSL_CB_HANDSHAKE_START)
		BIO_set_callback_ex(SSL_get_wbio(ssl), on_bio);
}

void first_write_watch(SSL_CTX *context)
{
	SSL_CTX_set_info_callback(context, on_state);
}

bool first_write_is_missing(int socket)
{
	struct pollfd peer = {.fd = socket, .events = POLLRDHUP};
	const bool has_hung_up = poll(&peer, 1, 0) > 0 && peer.revents & (POLLRDHUP | POLLHUP);

	/* A hang-up after our alert is not the peer's fault, because the alert asks for it. */
	return !was_tried && (has_alerted || !has_hung_up);
}
