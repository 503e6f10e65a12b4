#include "net/renewal.h"

#include "base/health.h"
#include "base/log.h"
#include "net/net_private.h"

/* The threshold is two failures, because one check may run between the writes of a new key and its
 * certificate. */
HEALTH_SIGNAL(files_fail, HEALTH_SERVICE, 2,
	"a new certificate or key cannot be loaded, so the old ones are still in use; correct the "
	"files, or the next start will fail",
	.traits = HEALTH_IS_LOCAL);

uint64_t net_renewal_interval_ms(void)
{
	return net_config.tls_check_ms;
}

void net_renew_certificates(struct net *net)
{
	static uint64_t failed_digest;
	AUTO_OP(op, "certificates");
	struct tls *current = net_tls(net);
	uint64_t digest = tls_digest_files(&op.arena);
	bool has_changed = current && digest != tls_files_digest(current);
	tls_unref(current);
	struct error *err = has_changed ? net_reload_certificates(&op, net) : NULL;
	health_record(&files_fail, &op, err);
	if (!has_changed)
		return;
	if (!err)
		log_info(&op, "certificate-renewed");
	else if (digest != failed_digest)
		log_warn(&op, "certificate-not-renewed", FIELD_ERROR(&op, err));
	failed_digest = err ? digest : 0;
}
