/* Implements admin/admin_qr_code.h with libqrencode. */

#include "admin/admin_qr_code.h"

#include <qrencode.h>

json_t *admin_qr_code(const char *text)
{
	json_t *rows = json_array();
	QRcode *code = QRcode_encodeString8bit(text, 0, QR_ECLEVEL_M);
	if (!code)
		return rows;
	size_t width = (size_t)code->width;
	for (size_t i = 0; i < width * width; i++)
		code->data[i] = code->data[i] & 1 ? '1' : '0';
	for (size_t y = 0; y < width; y++)
		json_array_append_new(
			rows, json_stringn((const char *)code->data + y * width, width));
	QRcode_free(code);
	return rows;
}
