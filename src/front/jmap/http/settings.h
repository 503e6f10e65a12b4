#pragma once

/* The settings of JMAP's transport and push. */

#include "base/setting.h"

enum push_mode { PUSH_AUTO, PUSH_YES, PUSH_NO };

struct jmap_config {
	const char *listen, *listen_tls;
	const char *url;
	const char *cors_origins;
	uint64_t login_cache_ms;
	uint64_t upload_wait_ms;
	bool compresses, users_delegate;
	int push; /* enum push_mode */
	uint64_t push_delay_ms;
	bool push_allows_private;
	const char *push_ca_file;
};

extern struct jmap_config jmap_config;
extern const struct setting jmap_settings[];

/* Does this node listen for JMAP? */
bool jmap_is_served(void);

/* ERR_INVALID; *ret_setting names the setting. */
MUST_CHECK struct error *jmap_check_settings(struct op *op, const char **ret_setting);

/* jmap.url without a final slash; empty if it is not set. */
struct slice jmap_public_url(void);

/* The session URL for clients of other protocols, on the heap. NULL if it is not known. */
char *jmap_session_url(const char *server_name);
