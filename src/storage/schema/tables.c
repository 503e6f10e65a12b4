/* The list of all tables. */

#include "storage/schema/account.h"
#include "storage/schema/activity.h"
#include "storage/schema/admin.h"
#include "storage/schema/alias_target.h"
#include "storage/schema/backup.h"
#include "storage/schema/bucket.h"
#include "storage/schema/calendar_copy.h"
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
#include "storage/schema/factor_change.h"
#include "storage/schema/former_rights.h"
#include "storage/schema/hash_secret.h"
#include "storage/schema/homes.h"
#include "storage/schema/import.h"
#include "storage/schema/ldap_binding.h"
#include "storage/schema/listing.h"
#include "storage/schema/mail_search.h"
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

#define NONE 0
#define KIND(kind) (1 << (kind))
#define ALL UINT8_MAX

/* Each table with its owner, its backup policy and the kinds of its rows that are encrypted: see
 * table_policy.h. A row is encrypted if it can hold a secret, or text or a digest from a mail. The
 * id 160 belongs to the embedded engine's change log. */
/* clang-format off */
#define TABLES(X) \
	X(account,             TOMBSTONE,     IN_IMAGE,     KIND(ACCOUNT_LOG) | KIND(ACCOUNT_INTENT) | KIND(ACCOUNT_ANNOTATION)) \
	X(account_log,         USER_BY_STEP,  IN_IMAGE,     ALL) \
	X(idempotency,         EXPIRY,        LEFT_OUT,     NONE) \
	X(mailbox_message,     MAIL,          IN_IMAGE,     NONE) \
	X(mailbox_map,         MAIL,          IN_IMAGE,     NONE) \
	X(message,             MAIL,          IN_IMAGE,     KIND(MESSAGE_HOLD) | KIND(MESSAGE_SUMMARY) | KIND(MESSAGE_CONTENT)) \
	X(blob,                MAIL,          IN_IMAGE,     NONE) \
	X(blob_ref,            MAIL,          IN_IMAGE,     NONE) \
	X(blob_candidate,      MAIL,          LEFT_OUT,     NONE) \
	X(dirty,               SERVER,        LEFT_OUT,     NONE) \
	X(user,                TOMBSTONE,     COPIED,       NONE) \
	X(domain,              TOMBSTONE,     COPIED,       NONE) \
	X(tenant,              SERVER,        COPIED,       NONE) \
	X(alias,               USER_BY_STEP,  COPIED,       NONE) \
	X(alias_target,        TOMBSTONE,     LEFT_OUT,     NONE) \
	X(directory,           USER_OR_DOMAIN, COPIED,       NONE) \
	X(probe,               SERVER,        LEFT_OUT,     NONE) \
	X(node,                SERVER,        LEFT_OUT,     KIND(NODE_STEPS)) \
	X(vault,               MAIL,          IN_IMAGE,     NONE) \
	X(purged,              TOMBSTONE,     COPIED,       KIND(PURGED_PENDING)) \
	X(task,                SERVER,        LEFT_OUT,     KIND(0)) \
	X(admin_token,         USER_OR_DOMAIN, COPIED,       NONE) \
	X(user_token,          USER,          COPIED,       NONE) \
	X(push_subscription,   USER,          COPIED,       ALL) \
	X(push_key,            SERVER,        COPIED,       NONE) \
	X(cursor,              TOMBSTONE,     LEFT_OUT,     KIND(CURSOR_RETRY)) \
	X(dead_letter,         SERVER,        COPIED,       ALL) \
	X(usage,               USER_BY_STEP,  COPIED,       NONE) \
	X(shared_to,           MAIL,          IN_IMAGE,     NONE) \
	X(imported,            USER_BY_STEP,  COPIED,       ALL) \
	X(import_progress,     USER,          LEFT_OUT,     ALL) \
	X(removed_user,        USER_BY_STEP,  COPIED,       NONE) \
	X(message_name,        MAIL,          IN_IMAGE,     NONE) \
	X(bucket_mark,         SERVER,        LEFT_OUT,     NONE) \
	X(thread_key,          USER_BY_STEP,  IN_IMAGE,     NONE) \
	X(message_date,        MAIL,          IN_IMAGE,     NONE) \
	X(upgrade,             SERVER,        LEFT_OUT,     NONE) \
	X(queue_mail,          SERVER,        WITH_CONTENT, ALL) \
	X(queue_slot,          SERVER,        LEFT_OUT,     ALL) \
	X(queue_shard,         SERVER,        LEFT_OUT,     NONE) \
	X(queue_event,         EXPIRY,        LEFT_OUT,     ALL) \
	X(hash_secret,         SERVER,        COPIED,       ALL) \
	X(dkim_key,            DOMAIN,        COPIED,       ALL) \
	X(recent,              MAIL,          IN_IMAGE,     NONE) \
	X(site,                SERVER,        LEFT_OUT,     NONE) \
	X(site_order,          SERVER,        LEFT_OUT,     NONE) \
	X(unsent,              SERVER,        LEFT_OUT,     NONE) \
	X(user_override,       USER_BY_STEP,  COPIED,       NONE) \
	X(account_home,        TOMBSTONE,     LEFT_OUT,     NONE) \
	X(account_copy,        TOMBSTONE,     LEFT_OUT,     ALL) \
	X(taken,               TOMBSTONE,     IN_IMAGE,     NONE) \
	X(maildrop,            TOMBSTONE,     COPIED,       NONE) \
	X(maildrop_message,    MAIL,          WITH_CONTENT, NONE) \
	X(maildrop_deleted,    MAIL,          LEFT_OUT,     NONE) \
	X(sieve_memory,        EXPIRY,        LEFT_OUT,     NONE) \
	X(sieve_quota,         USER,          COPIED,       NONE) \
	X(quota_warning,       USER,          LEFT_OUT,     NONE) \
	X(quota_policy,        DOMAIN,        COPIED,       NONE) \
	X(rule_list,           USER_OR_DOMAIN, COPIED,       ALL) \
	X(greylist,            SERVER,        LEFT_OUT,     NONE) \
	X(repository_day,      SERVER,        COPIED,       NONE) \
	X(repository_mail,     SERVER,        WITH_CONTENT, ALL) \
	X(upload,              EXPIRY,        LEFT_OUT,     ALL) \
	X(delegation,          USER,          COPIED,       NONE) \
	X(ldap_binding,        USER_BY_STEP,  COPIED,       NONE) \
	X(ldap_account,        USER_BY_STEP,  COPIED,       NONE) \
	X(delegated_to,        USER,          COPIED,       NONE) \
	X(sts_policy,          SERVER,        LEFT_OUT,     NONE) \
	X(sending_limit,       USER_OR_DOMAIN, COPIED,       NONE) \
	X(sent_count,          EXPIRY,        LEFT_OUT,     NONE) \
	X(mail_log,            EXPIRY,        LEFT_OUT,     ALL) \
	X(mail_count,          SERVER,        LEFT_OUT,     NONE) \
	X(last_login,          USER,          LEFT_OUT,     ALL) \
	X(sender_report,       DOMAIN,        LEFT_OUT,     ALL) \
	X(totp,                USER,          COPIED,       ALL) \
	X(retention,           USER_OR_DOMAIN, COPIED,       NONE) \
	X(restore_mark,        SERVER,        LEFT_OUT,     NONE) \
	X(known_damage,        USER,          LEFT_OUT,     NONE) \
	X(equal_body,          EXPIRY,        LEFT_OUT,     NONE) \
	X(body_saving,         SERVER,        COPIED,       NONE) \
	X(backup_state,        SERVER,        LEFT_OUT,     NONE) \
	X(standing,            SERVER,        LEFT_OUT,     NONE) \
	X(former_rights,       USER,          COPIED,       NONE) \
	X(factor_change,       SERVER,        LEFT_OUT,     NONE) \
	X(sending_brake,       USER_BY_STEP,  COPIED,       NONE) \
	X(sending_network,     EXPIRY,        LEFT_OUT,     NONE) \
	X(recalled,            MAIL,          COPIED,       NONE) \
	X(mail_search,         EXPIRY,        LEFT_OUT,     ALL) \
	X(user_link,           USER,          LEFT_OUT,     ALL) \
	X(recovery_address,    USER,          COPIED,       ALL) \
	X(throwaway,           USER,          COPIED,       ALL) \
	X(calendar_copy,       USER_BY_STEP,  COPIED,       KIND(CALENDAR_COPY_PART)) \
	X(sort_block_ref,      EXPIRY,        LEFT_OUT,     NONE) \
	X(sort_block,          EXPIRY,        LEFT_OUT,     ALL)

#define AS_TABLE(name, owner, backup, encrypted) &name##_table,
#define AS_POLICY(name, owner, backup, encrypted) {OWNER_##owner, BACKUP_##backup},
#define AS_ENCRYPTED(name, owner, backup, encrypted) encrypted,
/* clang-format on */

static const struct table *const all_tables[] = {TABLES(AS_TABLE)};
static const struct table_policy policies[] = {TABLES(AS_POLICY)};
static const uint8_t encrypted_kinds[] = {TABLES(AS_ENCRYPTED)};

static uint8_t encrypted_kinds_of(const struct table *table)
{
	for (size_t i = 0; i < ARRAY_SIZE(all_tables); i++)
		if (all_tables[i] == table)
			return encrypted_kinds[i];
	return NONE;
}

bool table_encrypts(const struct table *table, struct slice key)
{
	return key.len && (uint8_t)AT(key, 0) < TABLE_MAX_ROW_KINDS &&
	       encrypted_kinds_of(table) & KIND(AT(key, 0));
}

bool table_encrypts_any(const struct table *table)
{
	return encrypted_kinds_of(table) != NONE;
}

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
