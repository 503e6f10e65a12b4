#pragma once

/* Finds text in the name of a user, an alias or a domain. address.c implements it. */

#include "base/op.h"

/* Folds the case as for a stored name. Text that no name could contain is returned unchanged. */
struct slice name_fold(struct op *op, struct slice text);

/* Both arguments must be folded. An international domain matches in ASCII and in Unicode. */
bool name_contains(struct op *op, struct slice name, struct slice part);
