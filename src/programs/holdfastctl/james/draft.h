#pragma once

/* The draft that a conversion builds in memory, its findings, and the reading of James's values. */

#include "base/buf.h"
#include "programs/holdfastctl/james/xml_tree.h"

enum finding_kind {
	FINDING_LEFT,    /* not translated */
	FINDING_DIFFERS, /* translated, with a difference that loses and relays nothing */
	FINDING_NEXT,    /* a step that completes the draft */
};

struct finding {
	enum finding_kind kind;
	const char *where, *text;
};

/* Settings and files. */
struct draft_entry {
	const char *name, *value;
};

struct draft {
	struct op *op;
	const char *james_folder; /* James's working directory, above conf */
	const char *folder;       /* of the draft; absolute */
	bool uses_environment;
	char separator;         /* James's separator in folder paths */
	struct element *rspamd; /* rspamd.properties; may be NULL */
	bool refuses_smtp_passwords;
	const char *hook_rules; /* YAML; may be NULL */
	unsigned hook_count;

	struct draft_entry *settings, *files;
	size_t setting_count, file_count;
	struct finding *findings;
	size_t finding_count;
	size_t unreadable; /* counts the values that could not be read; compare before and after */
	size_t spent;      /* bytes of text made so far */
	bool is_trial;     /* nothing is recorded */
};

/* Beyond DRAFT_TEXT_MAX in all, each text is empty, and the conversion must fail. */
#define DRAFT_TEXT_MAX MIB(16)
char *draft_text(struct draft *d, const char *format, ...) PRINTF_LIKE(2, 3);
/* As a YAML string. */
const char *draft_quote(struct draft *d, const char *text);
/* Lower-case letters, digits, '_' and '-', at most `max` of them. */
const char *draft_name(struct draft *d, const char *text, int max);

/* A finding names elements and classes, and never shows a value that may be a secret. */
void draft_note(struct draft *d, enum finding_kind kind, const struct element *at,
	const char *format, ...) PRINTF_LIKE(4, 5);

const char *draft_get(const struct draft *d, const char *setting);
/* The first value stays; another one is a finding. A NULL value sets nothing. */
void draft_set(struct draft *d, const struct element *at, const char *setting, const char *value);
void draft_append(struct draft *d, const char *setting, const char *item);
/* Returns the path that the file will have, or NULL if the name has other content already. */
const char *draft_file(struct draft *d, const char *name, const char *content);
/* Adds holdfast.conf. */
void draft_finish(struct draft *d);

/* The text of a child, which is marked as used. A ${variable} without a value is a finding, counts
 * as unreadable, and gives the fallback. `parent` may be NULL. */
const char *take(struct draft *d, struct element *parent, const char *name, const char *fallback);
bool take_flag(struct draft *d, struct element *parent, const char *name, bool fallback);
/* Marks the children with these names, which spaces separate, and all below them. */
void take_all(struct element *parent, const char *names);
/* As take_all, and one finding names those that are present as not copied. */
void report_as_not_copied(struct draft *d, struct element *parent, const char *names);
void mark_used(struct element *element);
/* The first child that nothing has taken, or NULL. */
const struct element *first_unused(const struct element *parent);
void note_unused(struct draft *d, const struct element *parent);

/* Takes the next word off *rest; NULL at the end. */
const char *next_word(struct draft *d, const char **rest, const char *separators);
bool is_one_of(const char *word, const char *words);
/* James's list of networks in our notation; NULL if it has a host name or an uneven mask. */
const char *james_networks(struct draft *d, const char *list);
/* Without the package, if that is one of James's. Another one may hold any code under that name. */
const char *james_class(const char *name);
