#pragma once

/* Maps the names of files and directories to mailbox paths, and back. Pure. */

#include "base/buf.h"

/* A file in a Maildir folder that holds the mailbox path, if the directory's name cannot. */
#define FOLDER_NAME_FILE "holdfast-folder"

/* Decodes a name in modified UTF-7 or UTF-8, with the escapes of Dovecot's listescape plugin (\2e)
 * and of Courier (\056). With `splits_at_dots`, "Archive.2024" becomes "Archive/2024", as in
 * Maildir++. Returns false if the result is not a valid path. */
bool folder_name_decode(
	struct arena *arena, struct slice name, bool splits_at_dots, struct slice *ret_path);

/* Returns the Maildir++ directory of a mailbox: ".Archive.2024". A name that is too long for the
 * file system is shortened and gets a hash; it then needs a FOLDER_NAME_FILE. */
struct slice folder_name_encode(struct arena *arena, struct slice path, bool *ret_is_shortened);

/* Normalises a UTF-8 path to NFC. Returns false for an empty level or a control character. */
bool folder_path_check(struct arena *arena, struct slice text, struct slice *ret_path);

/* Joins two paths. A NULL parent is the top level. */
const char *folder_path_join(struct arena *arena, const char *parent, struct slice child);

/* Returns the destination of a source folder. INBOX, or NULL, goes to `into` itself. */
const char *folder_destination(struct arena *arena, const char *into, const char *path);
