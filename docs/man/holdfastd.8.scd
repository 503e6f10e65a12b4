holdfastd(8)

# NAME

holdfastd - mail server

# SYNOPSIS

*holdfastd* [*--config* _file_] [*--data* _directory_] [*--check*]

*holdfastd* *--sample* | *--manual* | *--version* | *--help*

# DESCRIPTION

*holdfastd* receives mail over SMTP, submission and LMTP, and serves it over IMAP
and POP3. It runs in the foreground and logs to standard error.

# OPTIONS

*--config* _file_
	Reads the settings from _file_; see *holdfast.conf*(5). The default is
	/etc/holdfast/holdfast.conf, if it exists.

*--data* _directory_
	Overrides the setting _data_.

*--check*
	Validates the configuration and exits. An error is reported on standard
	error with its file and line, and the exit status is 78. Questionable
	settings produce a warning.

*--sample*
	Prints a configuration file with the default of every setting.

*--manual*
	Prints *holdfast.conf*(5) as scdoc source.

*--version*
	Prints the version.

*--help*
	Prints a summary of the options.

# SIGNALS

SIGTERM, SIGINT
	The server stops accepting connections, finishes the running commands,
	notifies its clients and exits.

SIGHUP
	The server reloads certificates, the log level and limits. An invalid
	configuration file changes nothing.

# EXIT STATUS

*0*
	The server was asked to stop.

*1*
	The server could not start.

*64*
	The command line is invalid.

*74*
	The embedded store reported an internal error and accepts no more
	writes, or its disk is read-only. The next start verifies the stored data.

*78*
	The configuration is invalid, or the stored data cannot be used.

# FILES

/etc/holdfast/holdfast.conf
	The configuration file.

/var/lib/holdfast
	The data directory. Only one server can use it at a time.

# SEE ALSO

*holdfastctl*(8), *holdfast.conf*(5)
