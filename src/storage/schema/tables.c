/* The list of all tables. */

#include "storage/schema/account.h"
#include "storage/schema/activity.h"
#include "storage/schema/admin.h"
#include "storage/schema/backup.h"
#include "storage/schema/bucket.h"
#include "storage/schema/clone_state.h"
#include "storage/schema/cluster.h"
#include "storage/schema/consumer.h"
#include "storage/schema/content.h"
#include "storage/schema/damage.h"
#include "storage/schema/delegation.h"
#include "storage/schema/directory.h"
#include "storage/schema/dirty.h"
#include "storage/schema/dkim.h"
#include "storage/schema/equal_body.h"
#include "storage/schema/homes.h"
#include "storage/schema/import.h"
#include "storage/schema/ldap_binding.h"
#include "storage/schema/listing.h"
#include "storage/schema/maildrop.h"
#include "storage/schema/message.h"
#include "storage/schema/purged.h"
#include "storage/schema/push.h"
#include "storage/schema/queue.h"
#include "storage/schema/quota_policy.h"
#include "storage/schema/quota_warning.h"
#include "storage/schema/recent.h"
#include "storage/schema/removed_user.h"
#include "storage/schema/repository.h"
#include "storage/schema/restore_mark.h"
#include "storage/schema/retention.h"
#include "storage/schema/rules.h"
#include "storage/schema/sending.h"
#include "storage/schema/sieve.h"
#include "storage/schema/sites.h"
#include "storage/schema/sort_block.h"
#include "storage/schema/table_policy.h"
#include "storage/schema/throwaway.h"
#include "storage/schema/totp.h"
#include "storage/schema/unsent.h"
#include "storage/schema/upgrade.h"
#include "storage/schema/upload.h"
#include "storage/schema/user_link.h"
#include "storage/schema/user_token.h"

/* Each table with its owner and its backup policy: see table_policy.h. The id 160 belongs to the
 * embedded engine's change log. */
/* clang-format off */
#define TABLES(X) \
	X(account,             TOMBSTONE,     IN_IMAGE) \
	X(account_log,         USER_BY_STEP,  IN_IMAGE) \
	X(idempotency,         EXPIRY,        LEFT_OUT) \
	X(mailbox_message,     MAIL,          IN_IMAGE) \
	X(mailbox_map,         MAIL,          IN_IMAGE) \
	X(message,             MAIL,          IN_IMAGE) \
	X(blob,                MAIL,          IN_IMAGE) \
	X(blob_ref,            MAIL,          IN_IMAGE) \
	X(blob_candidate,      MAIL,          LEFT_OUT) \
	X(dirty,               SERVER,        LEFT_OUT) \
	X(user,                TOMBSTONE,     COPIED) \
	X(domain,              TOMBSTONE,     COPIED) \
	X(tenant,              SERVER,        COPIED) \
	X(alias,               USER_BY_STEP,  COPIED) \
	X(directory,           USER_OR_DOMAIN, COPIED) \
	X(probe,               SERVER,        LEFT_OUT) \
	X(node,                SERVER,        LEFT_OUT) \
	X(vault,               MAIL,          IN_IMAGE) \
	X(purged,              TOMBSTONE,     COPIED) \
	X(task,                SERVER,        LEFT_OUT) \
	X(admin_token,         USER_OR_DOMAIN, COPIED) \
	X(user_token,          USER,          COPIED) \
	X(user_link,           USER,          LEFT_OUT) \
	X(recovery_address,    USER,          COPIED) \
	X(throwaway,           USER,          COPIED) \
	X(push_subscription,   USER,          COPIED) \
	X(push_key,            SERVER,        COPIED) \
	X(cursor,              TOMBSTONE,     LEFT_OUT) \
	X(dead_letter,         SERVER,        COPIED) \
	X(usage,               USER_BY_STEP,  COPIED) \
	X(shared_to,           MAIL,          IN_IMAGE) \
	X(imported,            USER_BY_STEP,  COPIED) \
	X(import_progress,     USER,          LEFT_OUT) \
	X(removed_user,        USER_BY_STEP,  COPIED) \
	X(message_name,        MAIL,          IN_IMAGE) \
	X(bucket_mark,         SERVER,        LEFT_OUT) \
	X(thread_key,          USER_BY_STEP,  IN_IMAGE) \
	X(message_date,        MAIL,          IN_IMAGE) \
	X(upgrade,             SERVER,        LEFT_OUT) \
	X(queue_mail,          SERVER,        WITH_CONTENT) \
	X(queue_slot,          SERVER,        LEFT_OUT) \
	X(queue_shard,         SERVER,        LEFT_OUT) \
	X(queue_event,         EXPIRY,        LEFT_OUT) \
	X(dkim_key,            DOMAIN,        COPIED) \
	X(recent,              MAIL,          IN_IMAGE) \
	X(site,                SERVER,        LEFT_OUT) \
	X(site_order,          SERVER,        LEFT_OUT) \
	X(unsent,              SERVER,        LEFT_OUT) \
	X(user_override,       USER_BY_STEP,  COPIED) \
	X(account_home,        TOMBSTONE,     LEFT_OUT) \
	X(account_copy,        TOMBSTONE,     LEFT_OUT) \
	X(taken,               TOMBSTONE,     IN_IMAGE) \
	X(maildrop,            TOMBSTONE,     COPIED) \
	X(maildrop_message,    MAIL,          WITH_CONTENT) \
	X(maildrop_deleted,    MAIL,          LEFT_OUT) \
	X(sieve_memory,        EXPIRY,        LEFT_OUT) \
	X(sieve_quota,         USER,          COPIED) \
	X(quota_warning,       USER,          LEFT_OUT) \
	X(quota_policy,        DOMAIN,        COPIED) \
	X(rule_list,           USER_OR_DOMAIN, COPIED) \
	X(greylist,            SERVER,        LEFT_OUT) \
	X(repository_day,      SERVER,        COPIED) \
	X(repository_mail,     SERVER,        WITH_CONTENT) \
	X(upload,              EXPIRY,        LEFT_OUT) \
	X(delegation,          USER,          COPIED) \
	X(ldap_binding,        USER_BY_STEP,  COPIED) \
	X(ldap_account,        USER_BY_STEP,  COPIED) \
	X(delegated_to,        USER,          COPIED) \
	X(sts_policy,          SERVER,        LEFT_OUT) \
	X(sending_limit,       USER_OR_DOMAIN, COPIED) \
	X(sent_count,          EXPIRY,        LEFT_OUT) \
	X(mail_log,            EXPIRY,        LEFT_OUT) \
	X(mail_count,          SERVER,        LEFT_OUT) \
	X(last_login,          USER,          LEFT_OUT) \
	X(sender_report,       DOMAIN,        LEFT_OUT) \
	X(totp,                USER,          COPIED) \
	X(retention,           USER_OR_DOMAIN, COPIED) \
	X(restore_mark,        SERVER,        LEFT_OUT) \
	X(known_damage,        USER,          LEFT_OUT) \
	X(equal_body,          EXPIRY,        LEFT_OUT) \
	X(body_saving,         SERVER,        COPIED) \
	X(backup_state,        SERVER,        LEFT_OUT) \
	X(standing,            SERVER,        LEFT_OUT) \
	X(sort_block_ref,      EXPIRY,        LEFT_OUT) \
	X(sort_block,          EXPIRY,        LEFT_OUT)

#define AS_TABLE(name, owner, backup) &name##_table,
#define AS_POLICY(name, owner, backup) {OWNER_##owner, BACKUP_##backup},
/* clang-format on */

static const struct table *const all_tables[] = {TABLES(AS_TABLE)};
static const struct table_policy policies[] = {TABLES(AS_POLICY)};

struct table_policy table_policy_of(const struct table *table)
{
	for (size_t i = 0; i < ARRAY_SIZE(all_tables); i++)
		if (all_tables[i] == table)
			return policies[i];
	return (struct table_policy){0};
}

const struct table *const *table_all(size_t *ret_count)
{
	*ret_count = ARRAY_SIZE(all_tables);
	return all_tables;
}

const struct table *table_by_id(uint8_t id)
{
	for (size_t i = 0; i < ARRAY_SIZE(all_tables); i++)
		if (all_tables[i]->id == id)
			return all_tables[i];
	return NULL;
}
