#pragma once

/* Converts the trees of James's configuration into a draft. Reads and writes no file. */

#include "programs/holdfastctl/james/draft.h"

/* Returns the tree of the file NAME.xml or NAME.properties, or NULL if there is none. */
typedef struct element *(*james_file_getter)(void *context, const char *name);

/* The files that james_convert() reads, without ".xml". */
#define JAMES_FILES                                                                      \
	"mailetcontainer smtpserver lmtpserver imapserver pop3server managesieveserver " \
	"usersrepository domainlist dnsservice listeners recipientrewritetable"
/* The other files that james_convert() reads, without ".properties". */
#define JAMES_PROPERTIES "jvm rspamd"

/* ERR_INVALID: there is no processor "root", or the pipeline exceeds the limits of the rules. */
MUST_CHECK struct error *james_convert(struct draft *d, james_file_getter get, void *context);

/* The steps of james_convert(). Any tree except `container` may be NULL. */
void convert_servers(struct draft *d, struct element *root, const char *protocol);
void convert_users(struct draft *d, struct element *repository, struct element *domains);
MUST_CHECK struct error *convert_pipeline(struct draft *d, struct element *container);

/* A row of equivalents.tsv, which also generates docs/reference/james-mailets.md. */
struct equivalent {
	struct slice section, names, holdfast, missing;
};

/* Reads the next row of the table. Start with *rest as SLICE_NONE. */
bool equivalent_next(struct slice *rest, struct equivalent *ret_row);
/* Returns the table's advice on a mailet or matcher class, as text to append to a finding. */
const char *equivalent_hint(struct draft *d, const char *class);
/* The mailets and matchers that have a translation, separated by spaces. */
const char *translated_classes(struct draft *d);

/* Translates a DKIMHook into a rule. Returns false, and makes no rule, if a parameter is not
 * understood. */
bool convert_dkim_hook(struct draft *d, struct element *hook);
/* These return false if rspamd's URL is not known. */
bool convert_rspamd_scanner(struct draft *d, struct element *mailet);
bool convert_rspamd_listener(struct draft *d, struct element *listener);
