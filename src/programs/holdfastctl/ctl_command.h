#pragma once

/* The declaration of a command, from which the parser, help, completion, man page and reference
 * come. README.md describes the notation. */

#include "programs/holdfastctl/ctl_client.h"
#include "programs/holdfastctl/ctl_table.h"

#define CTL_ROUTES_MAX 5
#define CTL_JSON(...) #__VA_ARGS__
#define CTL_MINUTE_MS UINT64_C(60000)
#define CTL_DAY_MS (CTL_MINUTE_MS * 60 * 24)

/* One run of the program. */
struct ctl {
	struct op op;
	bool wants_help, wants_version, wants_json;
	const char *socket_path;
	const char *data;
	const char *config_path; /* the server's configuration; NULL: the default */

	const struct ctl_command *command;
	char **arguments; /* without the command's words and options; NULL follows the last */
	int argument_count;
	json_t *options;        /* the typed values, by names such as "--since" */
	json_t *query, *body;   /* for the first route; body NULL: none is sent */
	struct ctl_parts parts; /* what has been printed of a long list */
};

/* Rows with the same words are forms of one command. The first whose syntax fits is run. */
struct ctl_command {
	const char *group, *verb; /* verb "": the group's name is the whole command */
	const char *syntax;
	const char *routes[CTL_ROUTES_MAX]; /* each "{…}" takes the next argument */
	const char *help;                   /* NULL: a hidden synonym of the previous row */
	const char *example;                /* without the command's words */
	const char *done; /* printed on a terminal after success; $1 is the first argument */

	const char *defaults;     /* CTL_JSON: fields that are sent unless an argument sets them */
	uint64_t unit_ms;         /* durations are whole numbers of this, and may omit the unit */
	bool allows_empty;        /* as the value of an option */
	bool needs_whole_options; /* no abbreviations */
	bool ignores_settings;    /* the configuration file need not exist */

	/* Both return an exit code. */
	int (*prepare)(struct ctl *ctl); /* adds to the request what the syntax cannot express */
	int (*run)(struct ctl *ctl);     /* NULL: ctl_run_request */
	const void *context;             /* for a `run` that serves several rows */
	/* Without `run`: returns the loss or unfinished work that a response reports, or NULL. */
	const char *(*find_problem)(const json_t *answer);
	bool starts_task; /* and waits for it */

	/* Without these, the fields of the response are printed. */
	const char *list; /* the field that holds the rows for `columns` */
	const struct ctl_column *columns;
	void (*print)(json_t *answer);
};

/* The commands that share a first word. */
struct ctl_group {
	const char *name;
	const char *summary;
	const char *heading; /* starts a new section of the overview; may be NULL */
	bool is_common;      /* listed by --help */
};

/* Ends with an empty entry. */
extern const struct ctl_group ctl_groups[];

struct ctl_cursor {
	const struct ctl_command *command;
	size_t table;
};

/* Advances a zeroed cursor through the rows with these words. NULL matches any word. */
bool ctl_next_command(struct ctl_cursor *cursor, const char *group, const char *verb);
bool ctl_command_exists(const char *group, const char *verb);
