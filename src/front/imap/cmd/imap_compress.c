/* The COMPRESS command (RFC 4978). */

#include "front/imap/imap_private.h"

/* After the OK, both directions are compressed until the connection ends or the user
 * unauthenticates. */
IMAP_HANDLER(imap_compress)
{
	struct slice mechanism;
	TRY(imap_space(op, args));
	TRY(imap_atom(op, args, &mechanism));
	TRY(imap_end(op, args));
	if (!slice_equal_nocase(mechanism, SLICE("DEFLATE")))
		return imap_bad(op, args, "Unsupported compression mechanism");
	/* BAD, because NO is for compression by another layer (RFC 4978 3), and our TLS never
	 * compresses. */
	if (session_is_compressed(session->session))
		return imap_bad(op, args, "[COMPRESSIONACTIVE] DEFLATE is already active");
	session->next_step = STEP_COMPRESS;
	args->ok_text = SLICE("DEFLATE is active");
	return NULL;
}
