#pragma once

/* Declares what the files of front/managesieve share. */

#include "users/auth/auth.h"
#include "front/managesieve/managesieve.h"
#include "front/managesieve/syntax.h"

struct managesieve {
	struct session *session;
	const struct managesieve_service *service;
	struct sasl_exchange *exchange;
	struct account_id account;
};

typedef enum step (*managesieve_handler)(
	struct op *op, struct managesieve *client, const struct syntax_command *command);

/* `status` is OK, NO or BYE, with its response code if it has one. */
enum step managesieve_reply(struct managesieve *client, const char *status, const char *text);
enum step managesieve_reply_error(
	struct op *op, struct managesieve *client, const char *status, const struct error *err);

/* Returns NULL, or what is wrong with the command. */
const char *managesieve_parse(
	struct op *op, const struct command *command, struct syntax_command *ret_command);

enum step managesieve_authenticate(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
enum step managesieve_havespace(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
enum step managesieve_putscript(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
enum step managesieve_listscripts(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
enum step managesieve_setactive(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
enum step managesieve_getscript(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
enum step managesieve_deletescript(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
enum step managesieve_renamescript(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
enum step managesieve_checkscript(
	struct op *op, struct managesieve *client, const struct syntax_command *command);
