#pragma once

/* One client connection. Call these functions only on the connection's reactor thread. */

#include "net/net.h"
#include "net/peer.h"
#include "net/reactor.h"

struct connection;

/* tls-exporter (RFC 9266). */
#define CHANNEL_BINDING_SIZE 32

void connection_set_user(struct connection *connection, void *user);
/* From now on these events are called, beginning after `opened`. */
void connection_set_events(struct connection *connection, const struct net_events *events);
void *connection_user(const struct connection *connection);
struct reactor *connection_reactor(const struct connection *connection);
struct net *connection_net(const struct connection *connection);
const struct peer_address *connection_peer(const struct connection *connection);
const struct peer_address *connection_local(const struct connection *connection);
/* A connection that has logged in does not count against net.max_connections_per_address. */
void connection_set_logged_in(struct connection *connection, bool is_logged_in);

/* Returns the input that has not been consumed, as contiguous bytes. */
struct slice connection_input(struct connection *connection);

/* Returns the socket, which stays open until the `closed` event has returned. */
int connection_descriptor(const struct connection *connection);

bool socket_has_input(int descriptor);

/* Has the client closed its sending side, even if we have not read that far? It may still be
 * receiving, or it may be gone; only sending reveals which. */
bool socket_has_hung_up(int descriptor);

void connection_take(struct connection *connection, size_t len);

/* Pauses or resumes reading from the socket; a new connection is paused. The input buffer has no
 * limit, so a caller that cannot consume it must pause. */
void connection_read(struct connection *connection, bool on);

/* Sends a TCP ACK now. A client that wrote part of a command may hold back the rest until then
 * (Nagle, RFC 896), while our kernel delays the ACK by 40 ms in the hope of a response. */
void connection_acknowledge(struct connection *connection);

/* Inflates more of a compressed connection's input. False: nothing is left to inflate. */
bool connection_unpack(struct connection *connection);

/* True if the compressed input is invalid, so that no more will come. */
bool connection_is_broken(const struct connection *connection);

/* Starts compression in both directions, with or without TLS. Input that is not consumed yet counts
 * as compressed. */
void connection_compress(struct connection *connection);
bool connection_is_compressed(const struct connection *connection);

/* Ends compression. The client's bytes after its last flush are read uncompressed. */
void connection_end_compression(struct connection *connection);

/* Takes ownership of `bytes`, which must come from malloc. */
void connection_write(struct connection *connection, char *bytes, size_t len);
void connection_write_static(struct connection *connection, struct slice bytes);
size_t connection_unsent(const struct connection *connection);

/* Sends the pending output, and then starts the TLS handshake. Unconsumed input is discarded,
 * because an attacker may have injected it. False: there is no certificate. */
MUST_CHECK bool connection_start_tls(struct connection *connection);

/* Sends the pending output, and then closes gracefully. */
void connection_finish(struct connection *connection);

/* Closes at once, and calls the `closed` event before it returns. */
void connection_close(struct connection *connection);

/* Is there output that has not left this machine, here or in the kernel's buffer? */
bool connection_is_backed_up(const struct connection *connection);

/* As connection_close, but the kernel discards its buffer too, and the peer gets a reset. */
void connection_abort(struct connection *connection);

/* Valid after the `secured` event; NULL without TLS. */
const char *connection_tls_version(const struct connection *connection);
const char *connection_tls_cipher(const struct connection *connection);

/* Empty if the handshake provides no safe binding. */
struct slice connection_channel_binding(const struct connection *connection);
