/* The settings smime.*. */

#include "mta/smime/smime.h"

struct smime_config smime_config;

/* clang-format off */
const struct setting smime_settings[] = {
	{"smime.ca_file", SETTING_CERTIFICATE_FILE, (void *)&smime_config.ca_file, .default_value = "",
		.help = "Certificates that are trusted for S/MIME, and their revocation lists. If it is set, signed mail is verified and gets the field X-SMIME-Status."},
	{"smime.key_directory", SETTING_TEXT, (void *)&smime_config.key_directory, .default_value = "",
		.help = "Directory of the files NAME.pem, each with a key and its certificates, for the rule action smime_sign."},
	{},
};
/* clang-format on */
