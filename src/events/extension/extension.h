#pragma once

/* The administrator's Lua scripts. They register functions under names, and each call runs in a
 * fresh, limited Lua state, with JSON values as argument and result. docs/guides/extensions.md
 * describes the API. The scripts are loaded once, before any other thread starts; then any thread.
 */

#include <jansson.h>

#include "base/setting.h"
#include "users/directory/account.h"

enum extension_kind {
	EXTENSION_CONDITION,
	EXTENSION_ACTION,
	EXTENSION_LISTENER, /* named after a webhook event */
	EXTENSION_GET,
	EXTENSION_POST,
	EXTENSION_IMAP, /* named in upper case */
	EXTENSION_KIND_COUNT,
};

extern const struct setting extension_settings[];

/* Compiles the scripts and runs their top level, unless that has been done. ERR_INVALID names the
 * file and line, and *ret_setting the setting. */
MUST_CHECK struct error *extensions_load(struct op *op, const char **ret_setting);

/* Sets the store and the directory that the scripts use. Both are borrowed. Call it before the
 * first extension_call(). */
void extensions_connect(struct mail_store *store, struct accounts *accounts);

/* Returns the registered name with this index among those of the kind, or NULL after the last. */
const char *extension_name_at(enum extension_kind kind, size_t index);

/* Returns the name as it was registered, valid for the life of the process, or NULL if there is
 * none. IMAP commands match in any case. */
const char *extension_find(enum extension_kind kind, struct slice name);

/* Calls a registered function. It takes ownership of `argument`, and the caller owns the result.
 * ERR_INTERNAL: the script has failed or exceeded a limit, which is logged. ERR_INVALID: the script
 * has called holdfast.fail(), whose text is for the client. */
MUST_CHECK struct error *extension_call(struct op *op, enum extension_kind kind, const char *name,
	json_t *argument, json_t **ret_result);

/* Makes a JSON string for an argument. The bytes need not be UTF-8, because Lua strings need not
 * be. */
json_t *extension_string(struct slice bytes);
