/* Keeps the last valid pair of bus.tls_certificate and bus.tls_key. A process has only one such
 * pair. */

#include "storage/bus/rabbitmq/rabbitmq_private.h"

#include <openssl/ssl.h>

#include "base/health.h"
#include "net/pem_file.h"

HEALTH_SIGNAL(pair_fails, HEALTH_NODES, 2,
	"the old client certificate for RabbitMQ is still in use, until the next restart",
	.traits = HEALTH_IS_LOCAL);

static SSL_CTX *last_valid;
static struct mutex lock = MUTEX_INIT;

static struct error *read_pair(struct op *op, const struct rabbitmq_options *options)
{
	SSL_CTX *fresh = SSL_CTX_new(TLS_client_method());
	if (!fresh || pem_use_identity(op, fresh, options->tls_certificate, options->tls_key)) {
		SSL_CTX_free(fresh);
		return op_fail(op, ERR_UNAVAILABLE,
			"bus.tls_certificate and bus.tls_key are not a valid pair");
	}

	SSL_CTX_free(last_valid);
	last_valid = fresh;
	return NULL;
}

struct error *rabbitmq_use_identity(
	struct op *op, const struct rabbitmq_options *options, amqp_socket_t *socket)
{
	AUTO_LOCK(&lock);
	struct error *err = read_pair(op, options);
	if (!last_valid)
		return err;
	health_record(&pair_fails, op, err);

	STACK_OF(X509) *chain = NULL;
	SSL_CTX_get0_chain_certs(last_valid, &chain);
	if (SSL_CTX_use_cert_and_key(amqp_ssl_socket_get_context(socket),
		    SSL_CTX_get0_certificate(last_valid), SSL_CTX_get0_privatekey(last_valid),
		    chain, 1) != 1)
		return op_fail(op, ERR_UNAVAILABLE, "bus.tls_certificate cannot be used");
	return NULL;
}
