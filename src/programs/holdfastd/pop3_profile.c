/* The features that the pop3-multi-dc preset lacks, and why. */

#include "programs/holdfastd/pop3_profile.h"

#include "storage/consistency/levels.h"

#define NO_IMAP "IMAP needs UIDs in one order, and this preset has no commits to assign them"
#define NO_JMAP "JMAP needs folders and the change log, and this preset has neither"
#define NO_SIEVE "Sieve needs folders and commits, and this preset has only INBOX"
#define NO_SEARCH "POP3 cannot search, and this preset has no change log to index"

/* A feature that needs folders, flags or the change log gets a row here.
 * Only what the file sets is refused: a default that would be on has no effect. */
static const struct {
	const char *setting;
	const char *allowed[2]; /* the accepted values, besides the empty one */
	const char *reason;
} unsupported[] = {
	{"imap.listen", {0}, NO_IMAP},
	{"imap.listen_tls", {0}, NO_IMAP},
	{"jmap.listen", {0}, NO_JMAP},
	{"jmap.listen_tls", {0}, NO_JMAP},
	{"jmap.url", {0}, NO_JMAP},
	{"jmap.push", {"auto", "no"}, NO_JMAP},
	{"managesieve.listen", {0}, NO_SIEVE},
	{"managesieve.listen_tls", {0}, NO_SIEVE},
	{"sieve.before", {0}, NO_SIEVE},
	{"sieve.after", {0}, NO_SIEVE},
	{"search.index", {"auto", "none"}, NO_SEARCH},
	{"search.tika", {0}, NO_SEARCH},
	{"content.vault", {"no"}, "this preset keeps no record of deleted mail to restore it from"},
	{"quota_warning.thresholds", {0},
		"warnings follow the change log, which this preset does not have"},
	{"rspamd.learn_url", {0}, "this preset has no Junk folder and no change log to learn from"},
	{"webhook.hooks", {0}, "webhooks follow the change log, which this preset does not have"},
};

static bool is_allowed(const char *value, const char *const allowed[static 2])
{
	return !*value || (allowed[0] && strcmp(value, allowed[0]) == 0) ||
	       (allowed[1] && strcmp(value, allowed[1]) == 0);
}

struct error *pop3_profile_check(struct op *op, const struct config *config)
{
	if (!levels_are_pop3_only())
		return NULL;
	if (strcmp(config_value(config, "engine.kind"), "cassandra") != 0)
		return config_fault(op, config, "consistency.preset",
			"pop3-multi-dc requires engine.kind: cassandra");
	for (size_t i = 0; i < ARRAY_SIZE(unsupported); i++) {
		const char *setting = unsupported[i].setting;
		if (config_is_set(config, setting) &&
			!is_allowed(config_value(config, setting), unsupported[i].allowed))
			return config_fault(op, config, setting,
				arena_printf(&op->arena,
					"cannot be used with consistency.preset: pop3-multi-dc "
					"(%s); "
					"remove the setting, or use multi-dc with a new keyspace",
					unsupported[i].reason));
	}
	return NULL;
}
