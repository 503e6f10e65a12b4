#pragma once

/* The draft that a conversion builds in memory, its findings, and the reading of James's values. */

#include "base/buf.h"
#include "programs/holdfastctl/james/xml_tree.h"

enum finding_kind {
	FINDING_UNTRANSLATED, /* not translated */
	FINDING_DIFFERS,      /* translated, with a difference that neither loses nor relays mail */
	FINDING_NEXT,         /* something that the operator must do to complete the draft */
};

struct finding {
	enum finding_kind kind;
	const char *where, *text;
};

/* A setting and its value, or a file and its content. */
struct draft_entry {
	const char *name, *value;
};

struct draft {
	struct op *op;
	const char *james_folder; /* James's working directory, above conf */
	const char *folder;       /* the absolute path that the draft is written to */
	bool uses_environment;
	char separator;         /* James's separator in folder paths */
	struct element *rspamd; /* rspamd.properties; may be NULL */
	bool refuses_smtp_passwords;
	const char *hook_rules; /* the YAML rules made from SMTP hooks; may be NULL */
	unsigned hook_count;

	struct draft_entry *settings, *files;
	size_t setting_count, file_count;
	struct finding *findings;
	size_t finding_count;
	/* Counts the values that could not be read. A translation compares the count before and
	 * after it reads its values. */
	size_t unreadable;
	size_t spent;  /* bytes of text made so far */
	bool is_trial; /* a trial walk is running, so findings are not recorded */
};

/* The limit on all text that draft_text() makes. Beyond it, draft_text() returns empty strings, and
 * the conversion must fail. */
#define DRAFT_TEXT_MAX MIB(16)
char *draft_text(struct draft *d, const char *format, ...) PRINTF_LIKE(2, 3);
/* Returns the text as a quoted YAML string. */
const char *draft_quote(struct draft *d, const char *text);
/* Turns the text into a name of at most `max` lower-case letters, digits, '_' and '-'. */
const char *draft_name(struct draft *d, const char *text, int max);

/* Adds a finding. Its text may name elements and classes, but must not show a value, which may be a
 * secret. */
void draft_note(struct draft *d, enum finding_kind kind, const struct element *at,
	const char *format, ...) PRINTF_LIKE(4, 5);

const char *draft_get(const struct draft *d, const char *setting);
/* Sets a setting. If it already has another value, that value stays, and the conflict becomes a
 * finding. A NULL value sets nothing. */
void draft_set(struct draft *d, const struct element *at, const char *setting, const char *value);
void draft_append(struct draft *d, const char *setting, const char *item);
/* Adds a file to the draft, and returns the path that it will have. Returns NULL if a file of that
 * name already has other content. */
const char *draft_file(struct draft *d, const char *name, const char *content);
/* Adds the file holdfast.conf with the collected settings. */
void draft_finish(struct draft *d);

/* Returns the text of the child `name`, or else `fallback`, and marks the child as used. A
 * ${variable} without a value becomes a finding, counts as unreadable, and gives the fallback.
 * `parent` may be NULL. */
const char *take(struct draft *d, struct element *parent, const char *name, const char *fallback);
bool take_flag(struct draft *d, struct element *parent, const char *name, bool fallback);
/* Marks the named children and their descendants as used. `names` is separated by spaces. */
void take_all(struct element *parent, const char *names);
/* Like take_all(), and adds one finding that those of the children which exist were not copied. */
void report_as_not_copied(struct draft *d, struct element *parent, const char *names);
void mark_used(struct element *element);
/* The first child that nothing has taken, or NULL. */
const struct element *first_unused(const struct element *parent);
void note_unused(struct draft *d, const struct element *parent);

/* Takes the next word off *rest; NULL at the end. */
const char *next_word(struct draft *d, const char **rest, const char *separators);
bool is_one_of(const char *word, const char *words);
/* Converts James's list of networks to CIDR. Returns NULL if the list has a host name or a mask
 * that is not a prefix. */
const char *james_networks(struct draft *d, const char *list);
/* Strips the package from a class name if the package is James's. Other packages stay, because
 * their classes may do anything, whatever their names. */
const char *james_class(const char *name);
