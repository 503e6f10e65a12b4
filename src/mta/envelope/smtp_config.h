#pragma once

/* The limits on mail that enters the server. front/smtp declares their settings. */

#include <stdbool.h>
#include <stdint.h>

enum smtp_bare_lf { BARE_LF_REJECT, BARE_LF_TRUSTED, BARE_LF_ACCEPT };

struct smtp_config {
	uint64_t max_recipients, max_line, max_message_bytes;
	uint64_t max_header_fields, max_header_bytes, max_hops, max_errors;
	uint64_t idle_timeout_ms;
	uint64_t max_hold_ms;
	uint64_t memory_budget; /* 0: unlimited */
	bool hides_client;
	const char *networks, *gateways;
	int bare_lf; /* enum smtp_bare_lf */
};
extern struct smtp_config smtp_config;
