#pragma once

/* What the walk through the processors, the matchers and the mailets share. See README.md. */

#include "programs/holdfastctl/james/convert.h"

/* A set of cases. Each bit is one kind of recipient with one kind of client. */
enum {
	TO_LOCAL = 0x00f,
	TO_OUTSIDE = 0x0e0, /* a stranger is refused at RCPT */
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

/* What may happen to a mail that James itself makes. */
struct outlook {
	const char *address; /* its recipient; NULL: any */
	bool may_stop;       /* it may end otherwise than in a mailbox or on the default route */
	const char *route;   /* where it goes unless a matcher picks it out; may be NULL */
};

/* What is known of the mail at one point of the pipeline. */
struct path {
	unsigned cases;    /* that may come here */
	const char *guard; /* the conditions of the jumps so far, separated by commas; or NULL */
	bool is_own;       /* James has made this mail, and runs it from root */
	bool is_rewritten; /* it has passed RecipientRewriteTable */
	bool is_split;     /* it may no longer have the recipients that the client gave */
	const struct name_list *fields;     /* that may have been changed; "*": any */
	const struct name_list *attributes; /* that may have been set */
	const struct name_list *changes;    /* that its first pass may have made */
	const struct name_list *processors; /* that it has entered */
	struct outlook *outlook; /* not NULL: a trial without a client, which writes no rules */
};

struct predicate {
	const char *text;    /* YAML; NULL: always, within `may` */
	unsigned may, must;  /* the cases in which it can hold, and surely holds */
	const char *problem; /* it is not translated; `text` holds at least whenever it does */
	const char *caveat;  /* it is close, but must not decide where mail goes */
	bool reads_tags, splits;
};

struct effect {
	enum {
		EFFECT_UNKNOWN,  /* it may do anything to the mail */
		EFFECT_LEFT,     /* not translated, but the mail goes on */
		EFFECT_BUILT_IN, /* no rule is needed */
		EFFECT_EDIT,     /* the mail goes on, and to the same place */
		EFFECT_MARK,     /* an attribute, which may decide later */
		EFFECT_COPY,     /* the mail goes on, and elsewhere too */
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
	bool knows_jmap, knows_own_mail;   /* some matcher is SentByJmap, or SentByMailet */
	bool knows_logins;                 /* some matcher is SMTPAuthSuccessful */
	bool tests_senders, tests_clients; /* set by the matchers that have been translated */

	/* The rest belongs to pipeline.c. A route is its YAML after the name; the first is the
	 * default. */
	const char **routes;
	size_t route_count;
	struct buf rules;
	size_t needed; /* the length of `rules` without the last ones that only accept */
	size_t rule_count, steps;
	bool has_mappings; /* RecipientRewriteTable has been passed */
};

/* `at` is a mailet or a matcher, with the attribute match or notmatch. */
struct predicate translate_matcher(
	struct pipeline *p, struct element *processor, struct element *at, const struct path *path);
/* Adds the fields and attributes that the mailet sets to *path. */
struct effect translate_mailet(struct pipeline *p, struct element *mailet, struct path *path);
const char *matcher_names(struct draft *d);
const char *mailet_names(struct draft *d);

/* Call these after the walk. The rules go before those of the mailets. */
const char *leading_rules(struct pipeline *p);
void convert_defaults(struct pipeline *p);

/* A POSIX expression that matches the same whole texts as Java's, or NULL. */
const char *java_regex(struct draft *d, const char *java, bool *ret_ignores_case);
