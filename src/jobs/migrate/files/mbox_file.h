#pragma once

/* Writes mbox files. */

#include <stdio.h>

#include "base/slice.h"

/* Writes one message in mboxrd format: lines end in LF, and a line that matches ">*From " gets
 * another '>'. `received` is in seconds since 1970. The caller checks the stream for errors. */
void mbox_file_write(FILE *out, struct slice content, int64_t received);
