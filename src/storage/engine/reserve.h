#pragma once

/* Lets an operation write into the disk reserve (rocksdb.min_free), where other writes are refused.
 * It is for deleting mail, which is how a full disk is cured, and never for storing content. */

#include "base/op.h"

/* Both macros apply until the end of the enclosing block. */
#define USE_DISK_RESERVE_IF(op, condition) \
	OP_MODE(op, may_use_reserve, (op)->may_use_reserve || (condition))
#define USE_DISK_RESERVE(op) OP_MODE(op, may_use_reserve, true)
