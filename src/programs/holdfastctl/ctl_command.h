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
	json_t *query, *body;   /* the request for routes[0]; a NULL body is not sent */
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

	/* JSON (see CTL_JSON) of the fields that are sent unless an argument sets them. */
	const char *defaults;
	/* The unit of durations, which must be whole multiples of it; the user may omit it. */
	uint64_t unit_ms;
	bool allows_empty;        /* an option's value may be empty */
	bool needs_whole_options; /* options may not be abbreviated */
	bool ignores_settings;    /* the configuration file need not exist */

	/* `prepare` and `run` return an exit code. */
	int (*prepare)(struct ctl *ctl); /* adds to the request what the syntax cannot express */
	int (*run)(struct ctl *ctl);     /* NULL: ctl_run_request */
	const void *context;             /* for a `run` that serves several rows */
	/* Only for a command without `run`. Returns a text if the response reports a loss or
	 * unfinished work, and otherwise NULL. */
	const char *(*find_problem)(const json_t *answer);
	bool starts_task; /* the request starts a task, which the command waits for */

	/* How the response is printed. If none of these is set, each field gets a line. */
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
