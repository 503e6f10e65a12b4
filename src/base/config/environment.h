#pragma once

/* Settings in environment variables: HOLDFAST__S3__ACCESS_KEY is s3.access_key. The prefix has two
 * underscores because Kubernetes defines HOLDFAST_PORT and others for a service of that name. */

#include "base/op.h"

typedef struct error *(*environment_visitor)(
	struct op *op, void *context, struct slice setting, struct slice value);

/* Calls the visitor for each such variable, and prefixes its error with the variable's name. */
MUST_CHECK struct error *environment_read(struct op *op, environment_visitor visit, void *context);

const char *environment_name(struct arena *arena, const char *setting);
