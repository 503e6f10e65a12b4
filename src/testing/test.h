#pragma once

/* Every unit test includes this: cmocka, and the headers that cmocka needs but does not include. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
