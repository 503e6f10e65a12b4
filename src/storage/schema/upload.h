#pragma once

/* The table of JMAP uploads. */

#include "storage/schema/keys.h"

#define UPLOAD_DAYS_MAX 7

/* Partition: the uploader's account. Key: the id of the content, which orders the rows by age. */
struct upload {
	struct uuid account_id; /* the account that it was uploaded to */
	uint64_t size;
	uint64_t until_us;   /* 0: the content has been removed */
	struct slice sha256; /* empty in rows from before feature level 8 */
};

extern const struct table upload_table;
extern const struct row_type upload_row;
