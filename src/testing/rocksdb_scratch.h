#pragma once

/* Creates a new, empty and small RocksDB engine for the tests of other folders. Test code only. */

#include "storage/engine/engine.h"

/* Its files are under the folder of testing/scratch.h, and are removed with it. */
struct engine *rocksdb_scratch_new(void);
