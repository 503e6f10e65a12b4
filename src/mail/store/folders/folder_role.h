#pragma once

/* Recognises the folders for junk and deleted mail, also those that a client has made under a name
 * of its own and without a special use. Pure. */

#include "base/slice.h"

/* Returns SPECIAL_JUNK, SPECIAL_TRASH or 0. A match at any level of the path counts. */
uint32_t folder_role(struct slice path, uint32_t special_use);
