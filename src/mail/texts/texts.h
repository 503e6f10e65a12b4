#pragma once

/* The operator's own wording for the mail that the server writes: docs/guides/templates.md. Any
 * thread. */

#include "base/setting.h"
#include "format/template.h"

enum text_kind { TEXT_BOUNCE, TEXT_DELAY, TEXT_QUOTA, TEXT_KIND_COUNT };

/* The variables of TEXT_BOUNCE and TEXT_DELAY. */
enum report_variable {
	REPORT_SENDER,
	REPORT_RECIPIENT,
	REPORT_SUBJECT,
	REPORT_DETAILS,
	REPORT_UNTIL,
	REPORT_SERVER,
	REPORT_ID,
	REPORT_VARIABLE_COUNT,
};

enum quota_variable {
	QUOTA_TEXT_USER,
	QUOTA_TEXT_PERCENT,
	QUOTA_TEXT_USED,
	QUOTA_TEXT_LIMIT,
	QUOTA_TEXT_MESSAGES,
	QUOTA_TEXT_MESSAGE_LIMIT,
	QUOTA_TEXT_ADVICE,
	QUOTA_TEXT_VARIABLE_COUNT,
};

/* The texts are UTF-8. For an empty one, the built-in wording applies. */
struct site_text {
	struct slice subject, text;
};

/* Fills in the template of the first of the domains that has one, or else the default one. */
struct site_text site_text_make(struct arena *arena, enum text_kind kind,
	const struct slice *domains, size_t domain_count, const struct template_value *values);

/* ---- Loading ---- */

struct site_texts;

extern const struct setting site_text_settings[];

/* ERR_INVALID: the templates have an error, which is reported as "line N: ...". */
MUST_CHECK struct error *site_texts_parse(
	struct op *op, struct slice text, struct site_texts **ret_texts);

/* Reads templates.file. *ret_texts is NULL if no file is configured. */
MUST_CHECK struct error *site_texts_read(struct op *op, struct site_texts **ret_texts);

/* Both functions take ownership, and accept NULL. */
void site_texts_install(struct site_texts *texts);
void site_texts_free(struct site_texts *texts);
