#pragma once

/* Dovecot's mapping of the letters a to z in Maildir file names to keywords. Each folder has a file
 * beside cur, with lines such as "0 Work". */

#include "base/op.h"
#include "format/mbox.h"
#include "mail/model/flags.h"

#define MAILDIR_KEYWORDS_FILE "dovecot-keywords"

/* The standard upper-case letters, in alphabetical order as file names require. */
#define MAILDIR_LETTER_COUNT 6
struct maildir_letter {
	char letter;
	struct slice name;
};
extern const struct maildir_letter maildir_letters[MAILDIR_LETTER_COUNT];

struct maildir_keywords {
	/* The names as the file has them, even if invalid. An empty name means that the letter is
	 * free. */
	struct slice names[MAILDIR_KEYWORDS_MAX];
	/* Storage for names added since reading. */
	char added[MAILDIR_KEYWORDS_MAX][KEYWORD_LENGTH_MAX];
};

/* The names are in the arena. A missing file means no keywords. Symbolic links are not followed. */
MUST_CHECK struct error *maildir_keywords_read(
	struct op *op, const char *folder, struct maildir_keywords *ret_keywords);

/* Returns the keyword's letter (0 for a), or -1. */
int maildir_keywords_find(const struct maildir_keywords *keywords, struct slice name);

/* Assigns the first free letter to a copy of the name, and returns the letter (0 for a). Returns -1
 * if no letter is free, or the name is not a valid keyword. */
int maildir_keywords_add(struct maildir_keywords *keywords, struct slice name);

/* Returns the content for the file. */
struct slice maildir_keywords_print(struct arena *arena, const struct maildir_keywords *keywords);
