#pragma once

/* Makes QR codes for the responses of the admin API. */

#include <jansson.h>

#define ADMIN_QR_CODE_HELP "The URL as a QR code: its rows, with 1 for dark, and without a margin"

/* Returns the QR code as an array of rows, owned by the caller. The array is empty if the text is
 * too long for a QR code. */
json_t *admin_qr_code(const char *text);
