holdfastctl(8)

# NAME

holdfastctl - administer a Holdfast mail server

# SYNOPSIS

*holdfastctl* [*--data* _directory_ | *--socket* _path_ | *--config* _file_] [*--json*] _command_

# DESCRIPTION

Speaks to a running *holdfastd*(8) over the socket _control_ in its data
directory, which only the server's own user and root may use. Answers are
printed as tables, or with *--json* as the server gave them.

# OPTIONS

They may stand anywhere.

*--data* _directory_
	The server's data directory; if not given, what the settings say.

*--socket* _path_
	The socket itself.

*--config* _file_
	The server's settings: where its data is, and what *schema* and *restore* need; /etc/holdfast/holdfast.conf if it is there.

*--json*
	For programs.

# COMMANDS

*status*, *health*, *alive*, *ready*, *metrics*
	How the server is; metrics as Prometheus text. *health* exits with 1 while there is anything to mend, *ready* while mail cannot be taken.

*overview*, *history* [_minutes_]
	What the first screen of the page shows, and the samples of its plots (with *--json*).

*openapi*, *requests*
	The description of the REST interface, and which command makes which of its requests.

*trace* _id_ [_address_]
	What became of one mail, step by step: _id_ is its Message-ID, or what the answer to its delivery gave. The address says whose
	mail to look through when that alone does not lead to it.

*token list*
	Tokens that let in over HTTP, and when each was last used (to an hour).

*token create* _name_ *read*|*operate*|*admin* [_days_ [_domain_]]
	Makes one, for so many days (0: without end), of everything or of one domain alone, and prints it. It is not shown again.

*token revoke* _token_
	By the id that *list* shows.

*session list* [_address_], *session disconnect* _session_
	Who is connected to this node. A session is ended behind the command that it runs.

*blobs audit*, *audit*
	Walks all stored content and counts what is _live_ (a message refers to it), _waiting_ (its last place has gone and
	reclaim will come) and _orphaned_ (a crash left it between content and commit). Then it asks the store for the
	beginning of every message: one in a mailbox whose content is missing, or found damaged by that, is _suspect_, and the log
	names it (*content-suspect*). It only tells.

*index status* _address_, *index rebuild* _address_
	How far the search index of an account is, in messages and in the account's MODSEQ, and how large: _dead_ are documents of
	mail that has gone; attachments of messages are _owed_, if they will be read, or _given up_. *rebuild* makes it anew behind the command, beside the one that is asked meanwhile; a restart forgets
	it, *task submit reindex* does not.

*blobs tidy*
	As *blobs audit* without looking for suspects, and leaves to reclaim what is orphaned since it was stored a grace period ago or longer (_left_); it
	is looked at once more, after another grace period, before it is removed.

*vault list* _account_ [*--since* _date_] [*--until* _date_] [*--mailbox* _path_] [*--limit* _number_]
	Mail that was deleted and can still be had, the last deleted first: deleted at the one date or later and before the
	other (2026-01-31, or "2026-01-31 23:30", of the local calendar), from one mailbox, so many (1000). _account_ is an
	address, or the id of an account, which *user show* and *user remove* print.

*vault search* _account_ _term_... [options as above]
	Those in which every term is found, in upper or lower case: *subject:*_words_, *from:*_words_, *to:*_words_ (and Cc),
	*date:*_words_ (as it was written, or 2026-01-31), *text:*_words_ (anywhere in the message), or words without a
	name, which may be in any of these.

*vault restore* _account_ _message_... [*--mailbox* _path_] [*--to* _address_]
	Puts them back, into Restored-Messages or another mailbox, which is made; *--to* names another user.

*vault export* _account_ _file_ [options as for *list*]
	Writes them to a new file, or to standard output for *-*, as an mbox: lines end in LF, and one that begins with "From ",
	or with that behind any number of ">", gets a ">" more.

*vault purge* _account_ _message_... | *--all*
	They cannot be restored any more, and reclaim removes their content without waiting for the grace period.

*backup* _folder_ [*--full*]
	Copies what the server holds (embedded engine), as it was at one moment, into a folder on this machine, which is made; what the last backup
	there has is not copied again. To be run as root or as the server's user. *--full* reads and writes everything anew, which mends
	what *verify* has found.

*backup list* _folder_, *backup remove* _folder_ _backup_
	The whole ones; and takes one away, with what no other needs.

*backup verify* _folder_ [_backup_]
	Reads every file, of one backup or of all, and holds it against its SHA-256. Exits with 1 when something is damaged or missing.

*restore* _folder_ _directory_ [_backup_] [*--keep-uidvalidity*]
	Puts the last one, or the one named, into a directory that is empty or not there, and then reads every message in it: its
	content must be there and have the SHA-256 of the bytes that came. Needs no server; *--config* _file_ names the settings that
	the content needs (keys, S3). Exits with 1 when the backup is damaged or a message is not as it was.
	Every mailbox gets a new UIDVALIDITY, and existing mail keeps its POP3 UIDL. Use *--keep-uidvalidity* only to move a server that
	accepted no change after the backup.

*uidvalidity renew* [_address_]
	Assigns a new UIDVALIDITY to every mailbox of every account whose home is this data centre, or of one user, on a running server.
	IMAP sessions that have such a mailbox selected are closed.

*uidvalidity renew --offline* _directory_
	Does the same for a stopped server with this data directory, using the stores that *--config* _file_ names. Run it after restoring a
	file-system or Cassandra snapshot, before the server starts. It also completes an interrupted restore or salvage.

*salvage* _directory_
	Makes a data directory with a corrupt write-ahead log usable again. It discards every change after the damage, including
	acknowledged mail, saves a copy of the log in the directory, and assigns new UIDVALIDITY values. It changes nothing if the log is not corrupt.

*compact*
	Rewrites the files of the embedded store so that they hold no mail that reclaim has removed.

*import maildir* _folder_ _address_ *--manifest* _file_ [*--into* _path_]
	Puts the mail of a Maildir, with its folders (Maildir++), flags, keywords and dates, into an account. What the manifest names is not put
	again, so it can be repeated. *--into* names the mailbox for the Maildir itself, and the parent of its folders.

*import mbox* _file_ _address_ *--manifest* _file_ [*--into* _path_] [*--mboxo*]
	The same of an mbox (mboxrd, or mboxo), into INBOX or another mailbox.

*import imap* _host_ _user_ _address_ [*--port* _n_] [*--starttls* | *--clear*] [*--ca* _file_] [*--act-as* _user_] [*--into* _path_] [*--mailbox* _pattern_]... [*--compare*] [*--rate* _n_]
	Has a task take in the mail of another IMAP server, and prints its id; the password is read from standard input. TLS, on port
	993, unless *--starttls* or *--clear* says otherwise (143). *--ca* is a file of certificates to trust in place of the system's.
	*--act-as*: whose mail it is, where the user may act for others. *--mailbox*, with \* and %, chooses mailboxes, or leaves
	them out with ! in front. *--compare* puts nothing, and tells what differs from what was imported.

*import manifest* _address_
	Prints what came from other IMAP servers and went to them, as the manifests above.

*import forget* _address_
	Forgets what came and went: a further import takes it again. The mail stays.

*import verify* _manifest_ _address_
	Reads back what was put and compares bytes, flags and dates. Exits with 1 when there is a difference.

*export maildir* _address_ _folder_ [*--mailbox* _path_]
	Writes an account's mailboxes, or one, as a Maildir with folders (Maildir++), flags, keywords and dates. What is there from an earlier
	export is left.

*export mbox* _address_ _file_ *--mailbox* _path_
	Writes one mailbox to a new file, as an mbox (mboxrd).

*export imap* _address_ _host_ _user_ [options as for *import imap*]
	Has a task give an account's mail to another IMAP server, each message once, and prints its id; the password is read from
	standard input. *--into* names the mailbox there that all goes under, *--mailbox* chooses by the names here. *--compare* puts
	nothing, and tells what is missing or differs there.

*checkpoint list* | *take* | *drop* _checkpoint_
	What *backup* copies from, and is held for ten minutes after it was last renewed.

*uncertain list*, *uncertain show* _operation_, *uncertain resolve* _operation_
	Writes whose outcome is not known yet. The server finds it out by itself; *resolve* has it ask at once.

*consistency status*
	The levels at which reads, writes and deletes go out, and since when (Cassandra).

*consistency pin* *read*|*write*|*delete* *primary*|*fallback*, *consistency release* *read*|*write*|*delete*
	Holds one kind at a level, and lets it follow the store again.

*nodes*
	Nodes that serve from the same store, and for how long each was silent.

*schema create*, *schema check*, *schema upgrade*
	Makes Holdfast's keyspace and tables in Cassandra, compares them with what this program wants, and adds what is missing. They ask Cassandra itself, and may be repeated.

*domain list* | *show* _domain_ | *add* _domain_ | *remove* _domain_
	Domains that mail is taken for. The list shows the limits of each account in them, - where there is none.

*domain quota* _domain_ _bytes_ _messages_
	The limits of each account in it; 0 is none.

*user list* [_domain_] | *show* _address_
	Who has an account, since when, and the account's own limits: _QUOTA_ for the size, _MAX MESSAGES_ for the
	number; where it has none of its own - is shown, and its domain's hold. *show* tells of one account also how much
	is in it (_used_) and the limits in force (_limit_).

*user add* _address_ | *password* _address_
	The password is asked for, or read from standard input. A new one ends the user's sessions.

*user import* _file_ [*--domain* _domain_] [*--domains*]
	Adds users with the password hashes that another server has of them, and their quotas, from lines of Dovecot's
	passwd-file; - is standard input. *--domain* is that of users without one, *--domains* makes those that are missing.
	Who is there already stays as he is. A line that cannot be taken is told, and the exit code is 1.

*user export* [_domain_]
	Prints such lines of the users here. They hold the hashes of their passwords.

*user remove* _address_ | *enable* _address_ | *disable* _address_
	Removing a user removes the mail; the account's id is printed, by which *vault* finds it. Who is disabled may not
	sign in, and still gets mail. Removing and disabling end the user's sessions.

*user solve* _address_
	Holds message rows, places, maps, counts and content of the account against each other, puts right what is
	derived, and reports what is lost. All zeros but _mailboxes_ and _checked_ is how it should be.

*user quota* _address_ _bytes_ _messages_
	Limits of one account, before its domain's.

*folder list* _address_ | *add* _address_ _path_ | *remove* _address_ _path_
	Folders of an account.

*check* [_address_|*all* [_rows_]]
	Verifies counts, content and the search index, and reports the damage. Like the next three commands, it submits the task
	of the same name, waits for it, and exits with 1 unless the task is _done_. A task that failed on any account is _failed_.

*repair* [_address_|*all* [_rows_]]
	Verifies and repairs rows, maps, summaries, the search index and the lists of names.

*gc* [*all* [_rows_]]
	Finds orphaned content, which is then removed after *content.grace*.

*reindex* [_subject_|*all* [_rows_]]
	Rebuilds the search index.

*task kinds*
	What can be done as a task: healing of one account or of all, checks of counts and of content, indexing again.

*task submit* _kind_ [_subject_|*all* [_rows_]]
	Has it done behind the command, by any node, looking at so many rows in a second at the most (*tasks.rate*), and prints
	the task's _id_. It goes on after a kill. Tasks of one kind and subject run one after the other, and so do imports and exports of one account. A subject is an
	address; for kinds of the index also a mailbox, _address/mailbox_, or a message in it, _address/mailbox;UID=17_.

*task list*, *task show* _task_
	What waits, runs and has ended (for *tasks.keep*); of one, also what it has counted and found, how often it was
	taken up (_runs_), and why it failed or is being tried again (_error_).

*task await* _task_
	Waits until it has ended, and shows it; exits with 1 unless it is _done_.

*task cancel* _task_
	At once if it waits, within a second or so if it runs. What it has put right stays so.

*consumer list*
	Who follows the accounts' logs (webhooks, usage): how many accounts each is behind with and since when, how many wait for
	their next try, and its dead letters. What is not a dead letter is of this node, since it started.

*dead-letter list* [*--consumer* _name_] [*--domain* _domain_] [*--address* _address_]
	Events that were given up on, and messages that the search index has not (of the consumer _search_), the oldest day first.

*dead-letter show* _letter_
	One of them: why and how often it failed, and what it is about.

*dead-letter redeliver* _letter_... | *--all* [options as for *list*]
	Tries them once more; a message is indexed. Those that have their effect are gone; those that fail stay. Exits with 1 if any failed.

*dead-letter delete* _letter_... | *--all* [options as for *list*]
	Forgets them.

*usage* [_domain_]
	How much mail the accounts of each domain hold, as of a minute ago (*usage.delay*). Accounts that never had any are not counted.

*bus status*
	What tells other nodes of changes: whether it is connected, since when, and what it has counted.

*alias list* [_domain_] | *show* _address_ | *set* _address_ _target_... | *remove* _address_
	Addresses that lead to others. _accounts_ is how many get the mail in the end; with 0 it is refused.

# EXIT STATUS

*0*
	It was done.

*1*
	It was refused, or has failed, or found what it looks for: a difference, damage.

*64*
	The command was not understood.

*66*, *73*
	A file or a backup is not there, or cannot be written.

*69*
	No server answers.

*78*
	The settings are not right.

# SEE ALSO

*holdfastd*(8), *holdfast.conf*(5)
