#include "front/imap/imap_backlog.h"

#include <stdlib.h>

struct imap_backlog {
	struct arena arena;
	struct download download;
	bool is_binary;
	struct buf after; /* the output between this download and the next */
	struct imap_backlog *next;
};

void imap_append_literal_bytes(struct buf *out, struct slice bytes, bool is_binary)
{
	size_t first_nul = out->len + (is_binary ? bytes.len : slice_find_char(bytes, 0));
	buf_append(out, bytes);
	for (size_t i = first_nul; i < out->len; i++)
		if (!AT(*out, i))
			AT(*out, i) = (char)0x80;
}

void imap_backlog_add(struct imap_session *session, const struct download *download, bool is_binary)
{
	struct imap_backlog *item = HEAP_NEW(struct imap_backlog), **link = &session->backlog;
	*item = (struct imap_backlog){
		.download = *download, .is_binary = is_binary, .after = buf_in(&item->arena)};
	item->download.segments = arena_dup(&item->arena, download->segments);
	download_hold(&item->download);
	while (*link)
		link = &(*link)->next;
	*link = item;
	session->out = &item->after;
}

static void drop_first(struct imap_session *session)
{
	struct imap_backlog *item = session->backlog;
	session->backlog = item->next;
	session->out = session_output(session->session);
	download_release(&item->download);
	arena_done(&item->arena);
	free(item);
}

struct error *imap_backlog_send(struct op *op, struct imap_session *session)
{
	struct imap_backlog *item = session->backlog;
	struct arena_mark mark = arena_mark(&op->arena);
	struct slice piece;
	TRY(download_next(op, &item->download, &piece));
	imap_append_literal_bytes(session->out, piece, item->is_binary);
	arena_release(&op->arena, mark);
	if (!download_left(&item->download)) {
		buf_append(session->out, buf_as_slice(&item->after));
		drop_first(session);
	}
	return NULL;
}

void imap_backlog_drop(struct imap_session *session)
{
	while (session->backlog)
		drop_first(session);
}
