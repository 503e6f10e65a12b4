#pragma once

/* What the walk through the processors, the matchers and the mailets share. See README.md. */

#include "programs/holdfastctl/james/convert.h"

/* A set of cases. Each bit is one kind of recipient with one kind of client. */
enum {
	TO_LOCAL = 0x00f,
	TO_OUTSIDE = 0x0e0, /* has no bit for an untrusted client, which is refused at RCPT */
	TO_FORWARD = 0xf00, /* a local address that leads outside */
	BY_NETWORK = 0x222,
	BY_LOGIN = 0x444,
	BY_JMAP = 0x888,
	ALL_CASES = TO_LOCAL | TO_OUTSIDE | TO_FORWARD,
};

struct name_list {
	const char *name;
	const struct name_list *next;
};

static inline void name_list_add(struct draft *d, const struct name_list **list, const char *name)
{
	struct name_list *item = ARENA_NEW(&d->op->arena, struct name_list);
	*item = (struct name_list){name, *list};
	*list = item;
}

/* The result of a trial walk: what may happen to a mail that James itself makes. */
struct trial {
	const char *address; /* its recipient; NULL: any */
	bool may_stop;       /* it may end up elsewhere than in a mailbox or on the default route */
	const char *route;   /* its route if no matcher selects it; may be NULL */
};

/* What is known of the mail at one point of the pipeline. */
struct path {
	unsigned cases;    /* the cases of mail that can reach this point */
	const char *guard; /* the conditions of the jumps so far, separated by commas; or NULL */
	bool is_own;       /* James has made this mail, and runs it from root */
	bool is_rewritten; /* the mail has passed RecipientRewriteTable */
	bool is_split;     /* the mail's recipients may differ from those that the client gave */
	const struct name_list *fields;     /* header fields that may have changed; "*": any */
	const struct name_list *attributes; /* attributes that may have been set */
	const struct name_list *changes;    /* changes that the first pass may have made */
	const struct name_list *processors; /* processors that the mail has entered */
	/* Set for a trial walk, which follows James's own mail and writes no rules. */
	struct trial *trial;
};

struct predicate {
	const char *text;   /* the condition as YAML; NULL: it holds in all cases of `may` */
	unsigned may, must; /* the cases in which it can hold, and in which it always holds */
	/* Why the matcher is not translated, or NULL. If it is set, `text` matches a superset of
	 * the matcher's mail. */
	const char *problem;
	/* How the translation differs, or NULL. Such a condition may guard a change, but must not
	 * decide where mail goes. */
	const char *caveat;
	bool reads_tags, splits;
};

struct effect {
	enum {
		EFFECT_UNKNOWN,      /* the mailet may do anything to the mail */
		EFFECT_UNTRANSLATED, /* not translated, but the mail goes on */
		EFFECT_BUILT_IN,     /* no rule is needed */
		EFFECT_EDIT,         /* changes the mail, but not where it goes */
		EFFECT_MARK,         /* sets an attribute, which a later matcher may test */
		EFFECT_COPY,         /* sends a copy elsewhere, and the mail goes on */
		EFFECT_FINAL,
		EFFECT_DELIVER,
		EFFECT_RELAY,
		EFFECT_JUMP,
		EFFECT_REWRITE,
	} kind;
	const char *actions; /* YAML, separated by commas */
	const char *target;  /* a processor, a route, or the addresses of a copy */
	const char
		*counter; /* a condition that counts the mail, and must hold besides the matcher */
	const char *problem, *difference;
};

struct pipeline {
	struct draft *d;
	struct element *processors;
	const char *postmaster;
	bool knows_jmap, knows_own_mail; /* some matcher is SentByJmap, or SentByMailet */
	bool knows_logins;               /* some matcher is SMTPAuthSuccessful */
	/* A translated matcher tests the sender, or the client. */
	bool tests_senders, tests_clients;

	/* The remaining members belong to pipeline.c. Each of `routes` is the YAML of a route
	 * without its name, and the first is the default route. */
	const char **routes;
	size_t route_count;
	struct buf rules;
	size_t needed; /* the length of `rules` without the trailing rules that only accept */
	size_t rule_count, steps;
	bool has_mappings; /* RecipientRewriteTable has been passed */
};

/* Translates the attribute match or notmatch of `at`, which is a mailet or a matcher. */
struct predicate translate_matcher(
	struct pipeline *p, struct element *processor, struct element *at, const struct path *path);
/* Translates a mailet, and adds the header fields and attributes that it sets to *path. */
struct effect translate_mailet(struct pipeline *p, struct element *mailet, struct path *path);
const char *matcher_names(struct draft *d);
const char *mailet_names(struct draft *d);

/* Call these two after the walk. The result of leading_rules() goes before the mailets' rules. */
const char *leading_rules(struct pipeline *p);
void convert_defaults(struct pipeline *p);

/* A POSIX expression that matches the same whole texts as Java's, or NULL. */
const char *java_regex(struct draft *d, const char *java, bool *ret_ignores_case);
