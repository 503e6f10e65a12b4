#pragma once

/* Each setting is declared as a table row with its name, allowed values, default and description.
 * The validation of the configuration file, the sample file and holdfast.conf(5) all come from
 * these rows. Each module declares its own table, which ends with an empty row, and
 * programs/runtime/all_settings.c lists the tables. */

#include "base/op.h"

enum setting_type {
	SETTING_BOOL,     /* bool: yes, no, true, false, on, off */
	SETTING_NUMBER,   /* uint64_t */
	SETTING_BYTES,    /* uint64_t: 10, 64 KiB, 50 MiB, 2 GiB */
	SETTING_DURATION, /* uint64_t, milliseconds: 250 ms, 30 s, 5 min, 7 d */
	SETTING_TEXT,     /* const char * (NULL when empty) */
	SETTING_CHOICE,   /* int: index into choices */
	SETTING_LIST,     /* as SETTING_TEXT: values separated by commas */
	SETTING_WORDS,    /* as SETTING_TEXT: values separated by spaces */
	/* As SETTING_TEXT: the path of a file. `holdfastd --check` reads it. */
	SETTING_FILE,
	SETTING_SECRET_FILE,      /* one password or token */
	SETTING_CERTIFICATE_FILE, /* PEM certificates; a library opens it */
	SETTING_KEY_FILE,         /* the PEM key for the certificate in the row before */
};

struct setting {
	const char *name; /* "smtp.max_recipients": section and key */
	enum setting_type type;
	void *target;               /* written when the file is read; type as above */
	const char *default_value;  /* as it would be written in the file */
	uint64_t min, max;          /* numbers, bytes, durations (ms) */
	const char *const *choices; /* NULL-ended */
	bool reloadable;            /* takes effect at SIGHUP */
	const char *help;           /* one sentence */
	/* Optional, for text. It refuses a value before anything is stored, also at a reload. */
	struct error *(*check)(struct op *op, struct slice value);
};

struct setting_text {
	char chars[32];
};

/* A number, size or duration as it would be written in the file, in the largest exact unit. */
struct setting_text setting_format(const struct setting *setting, uint64_t value);

/* Whether the target is a string. */
bool setting_is_text(const struct setting *setting);
bool setting_is_file(const struct setting *setting);

/* Runs the row's own check, if it has one, without storing the value. */
MUST_CHECK struct error *setting_check_text(
	struct op *op, const struct setting *setting, struct slice value);

/* Parses one value by the row's rules and stores it. Strings are kept on the heap for the life of
 * the process. ERR_INVALID names the setting and what was expected. */
MUST_CHECK struct error *setting_store(
	struct op *op, const struct setting *setting, struct slice value);
