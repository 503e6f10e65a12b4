#pragma once

/* What the files of this folder share: the server, and one request with its response. */

#include "front/http/server.h"
#include "front/http/work.h"
#include "front/jmap/http/fields.h"
#include "front/jmap/http/server.h"
#include "front/jmap/http/settings.h"
#include "front/jmap/http/slots.h"
#include "net/session/handover.h"
#include "mail/store/content/download.h"

#define EXCHANGE_PARTS_MAX 3
#define EXCHANGE_HEADERS_MAX 16

struct jmap_server {
	struct http_server http;
	struct http_work *work; /* counts suspended requests, and delays failed logins */
	const struct http_document *documents;
	const struct jmap_service *service;
	const struct auth_backend *auth;
};

struct exchange;

struct route {
	const char *method;
	const char *path;
	size_t parts; /* the number of URL segments that follow `path` */
	/* Runs on the HTTP thread before the login, and may refuse the request. May be NULL. */
	void (*check)(struct exchange *exchange);
	/* Runs in `lane` once the whole body has arrived, and sets the response unless it fails. */
	struct error *(*run)(struct op *op, struct exchange *exchange);
	enum lane lane;
	enum jmap_slot slot; /* only a route with a slot reads a body */
	bool is_websocket;
	/* The route needs calendars.status_path, and has its own login protocol. */
	bool is_for_calendars;
};

/* An exchange is one request with its response. It belongs to the HTTP thread, or to one worker
 * while the connection is suspended. */
struct exchange {
	struct arena arena;
	struct jmap_server *server;
	struct MHD_Connection *connection;
	struct lane_task task;
	struct http_job delay;
	uint64_t arrived_ns;
	uint64_t begun_ns; /* the start of the request, and later of its body */

	/* The following members describe the request. */
	const struct route *route;
	const struct http_document *posted_to; /* set instead of a route; needs no login */
	struct buf posted;
	struct slice parts[EXCHANGE_PARTS_MAX]; /* the decoded URL segments after the path */
	struct peer_address peer;
	bool is_tls;
	bool is_http_1_0;
	const char *allowed_origin; /* for CORS; NULL: none */
	bool is_foreign_page;       /* the page's origin is allowed only by the wildcard "*" */
	struct credentials credentials;
	struct jmap_user user;
	uint64_t login_expires_us; /* 0: never */
	bool is_logged_in;
	bool has_slot;
	struct spool *body; /* NULL: the body is not being read */
	uint64_t body_bytes;
	bool sends_mail; /* set by the route, which then runs again in LANE_DELIVER */

	/* The following members describe the response. */
	unsigned status; /* 0: none yet */
	struct {
		const char *name, *value;
	} headers[EXCHANGE_HEADERS_MAX];
	size_t header_count;
	struct slice content; /* points into `text` or `file` */
	struct buf text;
	struct spool *file;
	struct download download; /* what follows `content` */
	bool has_broken_off;
	bool is_handed_over; /* a push session writes the response */
};

/* routes.c. Sets the route or `posted_to`, or else a response. */
void exchange_route(struct exchange *exchange, const char *method, const char *url);
void exchange_serve_document(struct exchange *exchange, const struct http_document *document);

/* A decoded query argument; it has no pointer if it is absent or malformed. */
struct slice exchange_argument(struct exchange *exchange, const char *name);

/* origin.c. Sets the base URL and the CORS headers, or refuses the request. */
void exchange_check_origin(struct exchange *exchange);
void exchange_answer_preflight(struct exchange *exchange);

/* login.c. Reads the credentials on the HTTP thread, or refuses the request. */
void exchange_read_credentials(struct exchange *exchange);

enum login_outcome { LOGIN_DONE, LOGIN_NEEDS_HASH, LOGIN_WRONG };

/* A password is hashed only if `may_hash` is set. After LOGIN_DONE, either the user or a response
 * is set. */
enum login_outcome exchange_log_in(struct exchange *exchange, bool may_hash);

/* calendar_login.c */
MUST_CHECK struct error *exchange_admit_to_calendars(struct op *op, struct exchange *exchange);

/* ticket.c */
MUST_CHECK struct error *exchange_issue_ticket(struct op *op, struct exchange *exchange);
MUST_CHECK struct error *exchange_verify_ticket(struct op *op, struct exchange *exchange,
	struct auth_identity *ret_identity, bool *ret_is_valid);

/* response.c */
void exchange_add_header(struct exchange *exchange, const char *name, const char *value);
/* Takes over the reply's body. */
void exchange_reply(struct exchange *exchange, struct jmap_reply reply);
/* Call this in a lane, after exchange_reply(). */
void exchange_compress(struct exchange *exchange);
void exchange_refuse(struct exchange *exchange, unsigned status, const char *detail);
void exchange_fail(struct op *op, struct exchange *exchange, const struct error *err);
enum MHD_Result exchange_send(struct exchange *exchange);

/* transfer.c */
MUST_CHECK struct error *exchange_upload(struct op *op, struct exchange *exchange);
MUST_CHECK struct error *exchange_download(struct op *op, struct exchange *exchange);
/* Makes the download's next piece the content. Call this in a lane. */
void exchange_read_piece(struct op *op, struct exchange *exchange);

/* server.c. The library's content reader for a download or a large response. */
ssize_t exchange_give_content(void *context, uint64_t position, char *buffer, size_t room);

/* streams.c */
void exchange_check_websocket(struct exchange *exchange);
MUST_CHECK struct error *exchange_open_websocket(struct op *op, struct exchange *exchange);
MUST_CHECK struct error *exchange_open_events(struct op *op, struct exchange *exchange);
