/* Tells a client the URL at which it finds the same mail over JMAP. */

#include "front/imap/cmd/imap_jmap.h"

const char *imap_jmap_url;

IMAP_HANDLER(imap_getjmapaccess)
{
	TRY(imap_end(op, args));
	if (!imap_jmap_url)
		return op_fail(op, ERR_INVALID, "JMAP is not enabled");
	buf_printf(session->out, "* JMAPACCESS \"%s\"\r\n", imap_jmap_url);
	return NULL;
}
