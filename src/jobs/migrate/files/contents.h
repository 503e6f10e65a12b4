#pragma once

/* The limits on the response in which the server gives an export the content of several messages.
 * Each message follows a line "UID SIZE\n". */

#include "base/world.h"
#include "base/op.h"

#define CONTENTS_MAX BATCH_LIMIT(100)
#define CONTENTS_BYTES_MAX MIB(4)
