/* Lists the settings of every part. */

#include "programs/runtime/all_settings.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "jobs/backup/settings.h"
#include "mail/store/account/attribution.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/data_directory.h"
#include "admin/admin_acme.h"
#include "programs/runtime/discovery.h"
#include "programs/runtime/event_bus.h"
#include "programs/runtime/listeners.h"
#include "programs/runtime/memory_plan.h"
#include "programs/runtime/privileges.h"
#include "programs/runtime/search_index.h"
#include "programs/runtime/storage.h"
#include "users/auth/login_name.h"
#include "users/auth/password.h"
#include "users/auth/settings.h"
#include "storage/bucket/blob_s3.h"
#include "storage/bus/rabbitmq/rabbitmq.h"
#include "storage/consistency/levels.h"
#include "events/consumer/quota_warning.h"
#include "events/consumer/usage.h"
#include "events/consumer/webhook.h"
#include "users/directory/addresses/forward_policy.h"
#include "users/directory/ldap/ldap_settings.h"
#include "users/directory/moving/old_server.h"
#include "storage/engine/cassandra/cassandra.h"
#include "storage/engine/postgresql/postgresql.h"
#include "events/extension/extension.h"
#include "users/scripts/settings.h"
#include "format/mime.h"
#include "admin/admin.h"
#include "front/jmap/blob/blob.h"
#include "front/jmap/http/settings.h"
#include "search/index/opensearch/opensearch.h"
#include "net/net.h"
#include "net/session/lane.h"
#include "net/session/session.h"
#include "jobs/migrate/imap/import.h"
#include "jobs/task/archive_kind.h"
#include "net/session/session_settings.h"
#include "jobs/task/runner.h"
#include "users/activity/recorder.h"
#include "users/directory/calendar_service.h"
#include "mta/envelope/safeguards.h"
#include "mta/limits/limits.h"
#include "mta/mailauth/inbound.h"
#include "mta/queue/queue.h"
#include "mta/repository/manage.h"
#include "mta/repository/undeliverable.h"
#include "mail/texts/texts.h"
#include "mta/rules/rules.h"
#include "mta/scan/scan.h"
#include "mta/smime/smime.h"
#include "mta/transport/transport.h"
#include "wire/dns/resolver.h"

static const struct setting *const tables[] = {
	app_settings,
	memory_settings,
	net_settings,
	session_settings,
	account_settings,
	forward_policy_settings,
	login_name_settings,
	login_settings,
	password_settings,
	ldap_settings,
	oidc_settings,
	mime_settings,
	smtp_settings,
	queue_settings,
	transport_settings,
	repository_settings,
	undeliverable_settings,
	activity_settings,
	safeguard_settings,
	sending_limit_settings,
	dns_settings,
	mailauth_settings,
	scan_settings,
	rules_settings,
	site_text_settings,
	smime_settings,
	listener_settings,
	imap_settings,
	pop3_settings,
	sieve_settings,
	managesieve_settings,
	jmap_blob_settings,
	jmap_settings,
	discovery_settings,
	calendar_settings,
	acme_settings,
	admin_settings,
	storage_settings,
	node_settings,
	event_bus_settings,
	rabbitmq_settings,
	search_index_settings,
	search_settings,
	opensearch_settings,
	backup_settings,
	attribution_settings,
	task_settings,
	import_settings,
	archive_settings,
	old_server_settings,
	old_route_settings,
	consumer_settings,
	usage_settings,
	quota_warning_settings,
	extension_settings,
	webhook_settings,
	rocksdb_settings,
	levels_settings,
	postgresql_settings,
	cassandra_settings,
	blob_s3_settings,
};

struct config *server_config_new(void)
{
	return config_new(tables, ARRAY_SIZE(tables));
}
