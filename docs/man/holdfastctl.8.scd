holdfastctl(8)

# NAME

holdfastctl - administer a Holdfast mail server

# SYNOPSIS

*holdfastctl* [*--data* _directory_ | *--socket* _path_ | *--config* _file_] [*--json*] _command_ [_argument_]...

# DESCRIPTION

*holdfastctl* sends commands to a running *holdfastd*(8) over the socket _control_
in the data directory. Only root and the server's user can use that socket.
The commands *schema*, *restore*, *salvage* and *uidvalidity renew --offline* do
not use a server; they open the stores that the configuration file names.

# OPTIONS

Options may appear anywhere on the command line.

*--config* _file_
	Reads the server's settings from _file_. The default is
	/etc/holdfast/holdfast.conf, if it exists.

*--data* _directory_
	Uses the server with this data directory instead of the configured one.

*--socket* _path_
	Uses the control socket at _path_.

*--json*
	Prints the server's JSON response instead of a table.

*--help*
	Lists the commands of daily use; *help commands* lists all. After a command,
	describes it with an example.

*--version*
	Prints the version.

# CONVENTIONS

A command refuses an option that it would not obey, and two different values for
an option that takes one. Put *--* before an argument that starts with a dash.

A TIME is a duration before now (*2h*, *3 days*), a local date (*yesterday*,
*today*, *tomorrow*, *2026-01-31*, *2026-01-31 23:30*, also with seconds or a
*T*), or *@* and microseconds since 1970, and *--older-than* takes the same. A
day means its start, also with *--until*. The AGE of a folder's expiry is a whole
number of days (*30*, *2w*). BYTES may have a unit (*2G*, *50 MB*), which counts
in powers of 1,024.

RIGHTS are *read* (lrs), *write* (lrswite), *full*, or letters of RFC 4314.
*--mailbox* is a synonym of *--folder*.

On a terminal, a change is confirmed in a sentence. A command that waits for a
task shows its counts and its current error, and ends with a summary. In a pipe
or with *--json*, it prints all fields of the task instead.

# COMMANDS

; tools/generate-reference writes the lines from here to the next comment.
## Users and mail

*init* DOMAIN HOSTNAME [--user USER] [--postgres CONNECTION] [--replication MODE] [--stores FILE] [--shared-name NAME] [--mx HOSTS] [--backup DIRECTORY] [--encrypt] [--no-acme] [--force]
	Writes a configuration with a self-signed certificate and an admin token, creates the domain, its DKIM key and postmaster, and prints the DNS records. Unless --no-acme is given, the server later gets a certificate from Let's Encrypt, whose terms you thereby accept. The server must be stopped. --user names the system user that the server runs as. --postgres uses that database instead of the embedded store, and creates its tables; it takes the password from PGPASSWORD. --stores copies the settings of Cassandra, S3, RabbitMQ, OpenSearch and the backup from that file, tests each store, and creates the schema. With either option, run init on each node: a further one joins the installation. --replication sets postgresql.replication. --shared-name sets the name that mail programs are given. --mx sets the MX hosts, separated by commas. --backup names the directory of the daily backup, which all nodes must share. --encrypt creates a key for encryption at rest, or uses the file content.key beside the configuration. --force replaces an edited configuration.

*domain list*
	Lists the domains and their default quotas.

*domain show* DOMAIN
	Shows one domain.

*domain add* DOMAIN [--elsewhere]
	Starts accepting mail for a domain. With dkim.key\_for\_new\_domains, it also gets a DKIM key. --elsewhere marks it as hosted elsewhere.

*domain hosted* DOMAIN here|elsewhere
	Says where a domain is hosted. If elsewhere, our users' mail to it follows its MX records, and nobody sends as it.

*domain remove* DOMAIN
	Removes a domain, and deletes its DKIM keys, lists, limits, expiry rules and tokens. Adding the domain again does not bring them back.

*domain sending-limit* DOMAIN
	Shows how many recipients each user of a domain may send to in a day.

*domain sending-limit* DOMAIN RECIPIENTS
	Sets that limit. 0 uses outbound.daily\_recipients.

*domain quota* DOMAIN BYTES MESSAGES
	Sets the default quota of each user in a domain. BYTES may have a unit. 0 uses the default of the server.

*domain reports* DOMAIN [DAYS]
	Sums up the DMARC and TLS reports of the last 30 days: who sends in the name of the domain, what fails, and who has reported it.

*domain dns* DOMAIN [--check]
	Prints the MX, SPF, DKIM and DMARC records to publish, and the optional ones, in zone file syntax. With --check, compares the former and the PTR and TLSA records with DNS, explains each difference, and exits with 1 if there is one.

*domain diagnose* DOMAIN [--block-lists ZONES]
	Says why the domain's mail may not arrive, from DNS, block lists, DMARC and TLS reports, and the refusals of the last 7 days. ZONES are separated by commas; the default is zen.spamhaus.org,bl.spamcop.net. It exits with 1 if it finds anything.

*tenant list*
	Lists the tenants with their use, limits and problems.

*tenant show* NAME
	Shows one tenant.

*tenant add* NAME DOMAIN... [--elsewhere] [--take-over] [--keep-access]
	Creates a tenant, or gives further domains to one. Missing domains are added. --elsewhere marks them as hosted elsewhere. The server's name, the domain of server.operator and a domain with users, aliases, patterns or a domain alias need --take-over. If another tenant has released a domain, its users are locked down and its expiry rules are removed, unless --keep-access is given.

*tenant limit* NAME [--users N] [--recipients RECIPIENTS] [--quota-cap BYTES] [--message-cap MESSAGES] [--route ROUTE]
	Limits a tenant's users, its outside recipients a day, and the quotas that it may grant; 0 means unlimited. --route sends its mail by that route; '' ends that.

*tenant suspend* NAME
	Stops a tenant's logins, and holds its queued and forwarded mail. Its incoming mail still arrives.

*tenant resume* NAME
	Ends a suspension, and sends the mail that it has held.

*tenant release* NAME DOMAIN
	Gives a domain, with its users, back to the operator, and revokes the domain's tokens. It ends the domain's links with the tenant's other domains, and prints how to recreate each. The users' credentials and scripts, and expiry rules, stay in force until the domain goes to another tenant.

*tenant remove* NAME
	Removes a tenant that has no domains, and revokes its tokens.

*tenant remove* NAME --everything [--dry-run]
	Removes a tenant with its users, their mail, its aliases and its domains, and lists the steps. It refuses while a legal hold covers any of them.

*tenant add-admin* NAME ADDRESS
	Lets a user of the tenant sign in to the console with their password and a code, and manage the tenant there.

*tenant remove-admin* NAME ADDRESS
	Ends a user's right to administer the tenant.

*user list* [DOMAIN] [--name TEXT]
	Lists users and their own quotas.

*user show* ADDRESS
	Shows a user's account id, storage use and effective quota.

*user add* ADDRESS
	Creates a user. The password is prompted for, or read from standard input.

*user invite* ADDRESS [--to ADDRESS] [--days N]
	Prints a link, or mails it to another address. It works once, and lets the user choose a password and set up two-step login. A missing user is created.

*user uninvite* ADDRESS
	Revokes a user's invitation.

*user recovery-address* ADDRESS
	Shows where the link for a forgotten password goes. Only the user can set it.

*user remove-recovery-address* ADDRESS
	Removes a user's recovery address.

*user remove* ADDRESS
	Deletes a user, ends the user's sessions, and removes the user from groups and ACLs. The mail stays in the vault under the account id that is printed.

*user delete-data* ADDRESS
	Removes all that *user remove* would, but the user stays with an empty account, and keeps the password and quota.

*user password* ADDRESS
	Changes a password, or resets a forgotten one, and ends the user's sessions. The password is prompted for, or read from standard input.

*user verify* ADDRESS
	Verifies a password, and fails if the user cannot log in with it. The password is prompted for, or read from standard input.

*user use-ldap* ADDRESS
	Deletes a local user's password and ends the user's sessions. The user keeps the mail, and logs in through LDAP from now on. For an LDAP user, it binds the account to the entry that has the address now.

*user rename* OLD NEW
	Gives a user a new address and closes the user's sessions. The old address becomes an alias.

*user quota* ADDRESS BYTES MESSAGES
	Sets a user's quota, which overrides the domain's. BYTES may have a unit. 0 uses the domain's.

*user quota* ADDRESS [BYTES] [--messages MESSAGES]
	Sets one of these limits, and keeps the other.

*user disconnect* ADDRESS
	Closes a user's sessions on all nodes. The user can log in again.

*user archive* ADDRESS
	Writes a user's mail to a ZIP file in export.directory, in James's format.

*user locks* ADDRESS
	Lists the client addresses from which this node refuses a user after too many wrong passwords.

*user unlock* ADDRESS [--client IP]
	Forgets the wrong passwords for a user on every node. With --client, the failures of others no longer keep the user out at that address.

*user sending-limit* ADDRESS
	Shows how many recipients a user may send to in a day, with today's count.

*user sending-limit* ADDRESS RECIPIENTS
	Sets that limit. 0 uses the domain's.

*user brake* ADDRESS
	Shows whether the brake on stolen passwords holds a login's mail, and why.

*user release* ADDRESS
	Releases the mail that the brake holds, and exempts the login for a day. Other holds stay.

*user send-as* ADDRESS
	Shows the domains whose addresses a user may all send as.

*user send-as* ADDRESS DOMAIN...
	Lets an application's login send as any address of these domains, and of no others. It gives no access to mail.

*user send-as* ADDRESS --clear
	Ends that right.

*user phone* ADDRESS [NAME]
	Creates an app password, and prints a QR code that sets up a phone with it.

*user summary* ADDRESS
	Shows a user's last logins, every way into the account, its groups, and where its mail goes.

*user quarantine* ADDRESS
	Lists the quarantined mail for a user.

*user release-spam* ADDRESS MAIL
	Releases a user's own copy of a mail that was quarantined as spam. Virus filters and rules still apply.

*user scheduled* ADDRESS
	Lists the mail that a user has scheduled.

*user cancel-scheduled* ADDRESS MAIL
	Cancels a mail that a user has scheduled.

*user leave* ADDRESS [--forward ADDRESS|--refuse] [--share-with ADDRESS] [--access read|write|full] [--dry-run]
	Ends a user's access, and lists the steps. New mail stays in the mailbox unless it is forwarded or refused; only mail that stays gets an out-of-office reply. --share-with gives a colleague all folders.

*user lockdown* ADDRESS [--keep-shares] [--dry-run]
	After a stolen password: disables the user, ends every way in, holds the queued mail, and stops forwards and scripts. It lists the steps. --keep-shares leaves the ACLs of the user's folders, and the rights that the user has given in other users' folders.

*user confirm-rights* ADDRESS
	Lets admin.users and auth.administrators apply to a user whose address had another owner before.

*user enable* ADDRESS
	Allows a user to log in again, and undoes what disabling did to their mail. For a leaver, it also ends the forward and the colleague's access.

*user disable* ADDRESS
	Blocks logins and ends the user's sessions. Mail is still delivered. It also holds their queued mail and suspends their forwards and redirects to other domains.

*user move* ADDRESS DC
	Moves an account's home to another data centre. Open sessions continue. Every data centre must be in and answer.

*user solve* ADDRESS
	Repairs one account's derived data within this request. Prefer *repair*, which runs as a task.

*user send* ADDRESS
	Sends the message on standard input, of up to 512 KiB, as the user. To, Cc and Bcc name the recipients.

*user import* FILE|- [--domain DOMAIN] [--domains] [--dry-run] [--invite]
	Creates users and aliases from CSV with a header row, or users from a Dovecot passwd-file or docker-mailserver's account file, keeping password hashes and quotas. Existing users are not changed. --domain applies to names without a domain; --domains creates missing domains. --dry-run previews a CSV file. --invite invites its users who have no password, by mail if the column "Invite to" has an address.

*user export* [DOMAIN]
	Prints users in passwd-file format, including password hashes.

*user import-james* URL [--domain DOMAIN] [--token-file FILE] [--password-file FILE] [--ca-file FILE]
	Copies domains, users, aliases, groups, forwards, quotas, vacation replies and delegates from the WebAdmin API of Apache James, and lists what it left. New users have no password. --domain applies to users without a domain; --token-file holds WebAdmin's JWT, and --password-file its password.

*user-token list* ADDRESS
	Lists a user's tokens.

*user-token create* ADDRESS NAME [DAYS]
	Creates a Bearer token for JMAP and prints it once. Without DAYS it never expires.

*user-token revoke* ADDRESS TOKEN
	Revokes the token with the id that *user-token list* shows, and closes the user's sessions.

*app-password list* ADDRESS
	Lists a user's app passwords.

*app-password create* ADDRESS NAME [DAYS] [--only PROTOCOL]...
	Creates an app password and prints it once. Without DAYS it never expires. --only limits it to imap, pop3, smtp, managesieve or jmap.

*app-password revoke* ADDRESS ID
	Revokes the app password with the id that *app-password list* shows, and closes the user's sessions.

*totp show* ADDRESS
	Shows whether a user has two-step login.

*totp policy* DOMAIN
	Shows whether a domain requires two-step login.

*totp require* DOMAIN
	Refuses every password of the domain's users that comes without a code. A user who has no authenticator then needs *user invite*.

*totp waive* DOMAIN
	Leaves two-step login to each user of the domain again.

*totp offer* ADDRESS
	Prints a new key, with a QR code for an authenticator app. It changes nothing.

*totp enable* ADDRESS KEY CODE
	Turns two-step login on, with an offered key and its current code. Mail programs then need app passwords.

*totp confirm* ADDRESS CODE
	Confirms an authenticator that the user has set up, so that it can open the console. Ask the user for its current code.

*totp recovery-codes* ADDRESS
	Prints ten new recovery codes, each of which stands in once for the authenticator app. Earlier ones stop working.

*totp disable* ADDRESS
	Turns two-step login off, as for a user who has lost the phone.

*throwaway list* ADDRESS
	Lists a user's throw-away addresses.

*throwaway create* ADDRESS NOTE
	Makes a random address that leads to a user.

*throwaway close* ADDRESS THROWAWAY
	Closes a throw-away address. It then refuses mail, even if the domain has a catch-all.

*share list* ADDRESS
	Lists the users and groups that have a whole mailbox.

*share grant* ADDRESS GRANTEE [--access read|write|full] [--send-as]
	Gives a user or a group all present and future folders of ADDRESS, subscribed. The default access is write. With --send-as, they may send as ADDRESS from their own logins.

*share revoke* ADDRESS GRANTEE
	Takes a user or a group off all folders of ADDRESS, and ends their right to send as it.

*delegate list* ADDRESS
	Lists the users who may log in as this user.

*delegate grant* ADDRESS DELEGATE
	Lets DELEGATE log in as ADDRESS, with the delegate's own password or token.

*delegate revoke* ADDRESS DELEGATE
	Revokes the delegation, and closes the delegate's sessions.

*alias list* [DOMAIN] [--member TEXT]
	Lists aliases and their targets.

*alias show* ADDRESS
	Shows an alias and the number of accounts that it reaches.

*alias set* ADDRESS TARGET...
	Creates an alias or replaces its targets. The address \*@DOMAIN makes a catch-all (catchall). The TARGET users:@DOMAIN stands for everyone in the domain, and closes the group to others.

*alias policy* ADDRESS
	Shows who may write to an alias or an LDAP group, and whether its members may send as it.

*alias policy* ADDRESS [--writers WHO] [--send-as|--no-send-as]
	Changes that policy. WHO is anyone, users or members.

*alias remove* ADDRESS
	Deletes an alias, and takes its address out of other aliases, forwards, patterns and ACLs.

*alias add-member* ADDRESS TARGET
	Adds one target to an alias, and creates the alias if needed.

*alias add-target* ADDRESS TARGET
	Like add-member, but does not mark the alias as a group. The mark only affects listings.

*alias remove-member* ADDRESS TARGET
	Removes one target from an alias, and the alias with its last one.

*alias import* FILE|- [--domain DOMAIN] [--domains] [--dry-run]
	Creates aliases, forwards, catch-alls and domain aliases from Postfix's virtual or aliases file. Import the users first. --domain applies to names without a domain; --domains creates missing domains.

*alias sync* DOMAIN FILE|- [--dry-run] [--force]
	Makes a domain's aliases equal to those in a generated file, which has the format of Postfix's virtual or aliases. A file that is empty, has a bad line or lacks its final newline changes nothing. Removing more than five aliases and more than a tenth needs --force, as does any removal if every line has an unknown target.

*dkim list* DOMAIN
	Lists a domain's DKIM keys and their states.

*dkim show* DOMAIN SELECTOR
	Shows one key and its DNS record.

*dkim generate* DOMAIN [--algorithm rsa|ed25519] [--bits BITS] [--selector SELECTOR]
	Generates a key, by default RSA with 2048 bits. A domain's first key signs at once. A later key is pending until you activate it.

*dkim import* DOMAIN SELECTOR FILE
	Imports an unencrypted PEM private key, from standard input if FILE is -. A domain's first key signs at once. A later key is pending until you activate it.

*dkim import-all* FOLDER
	Imports every key FOLDER/DOMAIN/SELECTOR.private, as OpenDKIM keeps them. A domain's only key in the folder signs at once.

*dkim export* DOMAIN SELECTOR
	Prints a private key as unencrypted PEM, for another server.

*dkim rotate* DOMAIN
	Generates a successor for each active key, and prints the records to publish. The server activates each key when DNS has shown it for a day; that requires health.dns\_interval.

*dkim activate* DOMAIN SELECTOR [--force]
	Signs with this key, and retires the active key of the same algorithm. Without --force, it refuses a key that DNS lacks.

*dkim retire* DOMAIN SELECTOR
	Stops signing with a key. Keep its DNS record while mail that it signed may be in transit.

*dkim remove* DOMAIN SELECTOR
	Deletes a key that is not active.

*sieve list* ADDRESS
	Lists a user's scripts.

*sieve get* ADDRESS SCRIPT
	Prints a script.

*sieve put* ADDRESS SCRIPT FILE [--activate]
	Checks and stores a script. FILE may be - for standard input.

*sieve activate* ADDRESS SCRIPT
	Makes a script the one that filters incoming mail.

*sieve deactivate* ADDRESS
	Leaves the user without an active script.

*sieve remove* ADDRESS SCRIPT
	Deletes a script that is not active.

*sieve clear* ADDRESS
	Deletes all scripts and the out-of-office reply, even if they are damaged.

*sieve import* ADDRESS DIRECTORY
	Imports the scripts in a Dovecot home or sieve directory, and activates the one that .dovecot.sieve names.

*sieve quota* ADDRESS
	Shows the total size that a user's scripts may have.

*sieve quota* ADDRESS BYTES
	Sets that size.

*sieve quota* ADDRESS --reset
	Returns it to the default.

*sieve default-quota*
	Shows the Sieve quota of users who have none of their own.

*sieve default-quota* BYTES
	Sets that quota for all nodes, in place of sieve.quota.

*sieve default-quota* --reset
	Returns it to sieve.quota.

*sieve apply* ADDRESS SCRIPT FOLDER [--discard]
	Starts a task that moves, copies and flags the mail in a folder as the script says. Only with --discard does it expunge discarded mail.

*sieve test* SCRIPT MAIL [--sender ADDRESS] [--recipient ADDRESS] [--folder NAME]... [--spam-percent N] [--virus-level N]
	Shows what a Sieve script would do with a mail file. It needs no server and changes nothing. The envelope is taken from the mail's header unless it is given; --folder names a folder that exists. Personal includes are read from the script's directory.

*vacation show* ADDRESS
	Shows the out-of-office reply.

*vacation set* ADDRESS [--subject TEXT] [--text TEXT] [--html TEXT] [--from START] [--until END]
	Replaces and enables the out-of-office reply. START and END are local dates, such as 2027-08-01 or "2027-08-01 18:00", or durations from now. The last day is included.

*vacation remove* ADDRESS
	Deletes the out-of-office reply.

*rules list*
	Lists the rules that this node has loaded, and how often each has fired.

*rules test* --to ADDRESS... [--from ADDRESS] [--client IP] [--helo NAME] [--login ADDRESS] [--listener smtp|submission|lmtp] [--tls] [--trusted] [--spam-score NUMBER] [FILE]
	Shows which rules would fire for a mail, and what would happen to each recipient. Nothing is sent, stored or counted. FILE is the message, or - for standard input.

*drop-list list* [DOMAIN|USER]
	Lists the denied senders of a domain or a user, or else the global ones.

*drop-list add* SENDER [DOMAIN|USER]
	Blocks an address or a domain as the envelope sender, for a domain or a user, or else for every recipient.

*drop-list remove* SENDER [DOMAIN|USER]
	Unblocks a sender by removing it from a drop list.

*allow-list list* [DOMAIN|USER]
	Lists the allowed senders of a domain or a user, or else the global ones.

*allow-list add* SENDER [DOMAIN|USER]
	Lifts the spam verdict from mail whose From has this address or domain, for a domain or a user, or else for every recipient. SPF or DKIM must vouch for the From address.

*allow-list remove* SENDER [DOMAIN|USER]
	Removes a sender from an allow list.

*dlp list* DOMAIN
	Lists a domain's DLP patterns.

*dlp set* DOMAIN NAME REGEX [--content] [--sender] [--recipients] [--explanation TEXT]
	Adds or replaces a pattern, which by default applies to the content. It takes effect through a rule with the condition dlp.

*dlp remove* DOMAIN NAME
	Removes a DLP pattern.

*extension get* NAME [INPUT]
	Calls a function that a script has registered with holdfast.get.

*extension post* NAME [JSON]
	Calls a function that a script has registered with holdfast.post.

*forward list* [DOMAIN]
	Lists the users whose mail is forwarded.

*forward show* ADDRESS
	Shows where a user's mail is forwarded.

*forward set* ADDRESS TARGET...
	Forwards a user's mail without keeping a copy.

*forward copy* ADDRESS TARGET...
	Forwards a user's mail and keeps a copy.

*forward remove* ADDRESS
	Ends a user's forward.

*domain-alias show* DOMAIN
	Shows which domain this one is an alias of.

*domain-alias set* DOMAIN TARGET
	Makes a local domain an alias of another.

*domain-alias remove* DOMAIN
	Ends a domain alias.

*pattern list* DOMAIN
	Lists a domain's patterns in the order in which they are tried.

*pattern set* DOMAIN PATTERN TARGET
	Maps the local parts that match a regular expression to a target.

*pattern remove* DOMAIN PATTERN
	Deletes a pattern.

*address resolve* ADDRESS
	Shows each step from an address to the recipients of its mail.

*folder list* ADDRESS
	Lists a user's mailboxes with message counts and sizes.

*folder add* ADDRESS PATH
	Creates a mailbox and subscribes to it.

*folder subscribe-all* ADDRESS
	Subscribes a user to all of the user's own mailboxes.

*folder remove* ADDRESS PATH
	Deletes a mailbox and its mail.

*folder empty* ADDRESS PATH
	Deletes all mail in a mailbox.

*folder expire* ADDRESS PATH AGE
	Deletes the mail that has been in a mailbox for AGE, in days or with a unit. PATH may be a special use, written with a backslash.

*folder expire-all* PATH AGE
	Does the same for every user.

*acl list* ADDRESS PATH
	Shows the ACL of a mailbox.

*acl set* ADDRESS PATH IDENTIFIER RIGHTS
	Sets the rights of a user, a $group or anyone: read, write, full, or letters of lrswipkxtea.

*acl remove* ADDRESS PATH IDENTIFIER
	Removes an entry from the ACL.

*identity list* ADDRESS
	Lists the identities that JMAP clients offer a user.

*identity add* ADDRESS EMAIL [NAME [SIGNATURE]]
	Adds an identity for an address that the user may send as.

*identity set* ADDRESS IDENTITY NAME [SIGNATURE]
	Changes the name and the signature.

*identity remove* ADDRESS IDENTITY
	Removes an identity that is not a default.

*quota show*
	Shows the server's default quota.

*quota default* BYTES MESSAGES
	Sets the quota of users who have none of their own or their domain's. 0 uses the settings.

*quota cap* DOMAIN
	Shows the highest quota that the domain's administrators may grant.

*quota cap* DOMAIN BYTES MESSAGES
	Sets that cap. 0 means none.

*quota top* [DOMAIN]
	Lists the 100 users who are closest to their quota.

*test-mail* FROM TO
	Sends a test mail as the user FROM, and prints an id for *trace*.

*find-mail* [--sender TEXT] [--recipient TEXT] [--subject TEXT] [--since TIME] [--until TIME|--older-than TIME] [--domain DOMAIN]
	Searches the mail log of the last 30 days, newest first, and says what happened for each recipient. Each TEXT may be a part, in any case.

*mail search* SCOPE TERM... [--since TIME] [--deleted]
	Searches the mailboxes of a SCOPE, which is all, a domain or tenant:NAME, and shows who has read each hit. A TERM is from:, to:, subject:, date: or text: followed by words. --deleted also searches the vault. It exits with 1 if the result is incomplete.

*mail list*
	Lists the searches of the last 90 days.

*mail show* SEARCH
	Shows the hits of an earlier search, and what a recall has done with each.

*mail recall* SEARCH
	Removes the hits of a search, and the copies that users have made since. Users cannot restore them. It exits with 1 if a mailbox may still have a copy.

*mail put-back* SEARCH
	Reverses a recall, as long as the vault has the mail.

*mail export* SEARCH FILE
	Writes the hits of a search to a new ZIP file, with a manifest and SHA-256 checksums. It exits with 1 if any mail is left out.

*queue list* [--all] [--sender ADDRESS|DOMAIN] [--login ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--state STATE] [--older-than AGE] [--submitted-by TENANT]
	Lists each recipient that queued mail has yet to reach, with the last reply and the next attempt. In a filter, \*TEXT\* matches a part of an address. STATE is new, deferred, held, scheduled or damaged.

*queue show* ID
	Shows every recipient of one queued mail.

*queue subject* ID
	Shows the subject of one queued mail.

*queue flush* [ID...|--all] [--sender ADDRESS|DOMAIN] [--login ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--state STATE] [--older-than AGE] [--submitted-by TENANT]
	Attempts the mail now, unless it is held or scheduled.

*queue hold* [ID...|--all] [--sender ADDRESS|DOMAIN] [--login ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--state STATE] [--older-than AGE] [--submitted-by TENANT]
	Keeps the mail in the queue, without expiry, until it is released.

*queue release* [ID...|--all] [--sender ADDRESS|DOMAIN] [--login ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--state STATE] [--older-than AGE] [--submitted-by TENANT]
	Ends the hold and attempts the mail. It does not override outbound.hold.

*queue delete* [ID...|--all] [--sender ADDRESS|DOMAIN] [--login ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--state STATE] [--older-than AGE] [--submitted-by TENANT]
	Deletes the mail without telling the sender. With --recipient, the message's other recipients are kept.

*queue bounce* [ID...|--all] [--sender ADDRESS|DOMAIN] [--login ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--state STATE] [--older-than AGE] [--submitted-by TENANT]
	Returns the mail to its sender.

*repository list*
	Lists the repositories.

*repository list* NAME [--sender ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--contains TEXT] [--older-than AGE]
	Lists the mail in one, newest first. --contains searches the subject and the reason.

*repository show* NAME ID
	Shows the envelope of one mail, and why it was stored.

*repository preview* NAME ID
	Prints the text of a mail and the names of its attachments.

*repository download* NAME ID
	Writes the mail to standard output, which must not be a terminal.

*repository release* NAME [ID...|--all] [--sender ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--contains TEXT] [--older-than AGE]
	Delivers the mail to its original recipients without rules or filters, and removes it from the repository.

*repository reprocess* NAME [ID...|--all] [--sender ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--contains TEXT] [--older-than AGE]
	Takes the mail through the filters and the data rules again, and removes it from the repository unless they refuse it.

*repository delete* NAME [ID...|--all] [--sender ADDRESS|DOMAIN] [--recipient ADDRESS|DOMAIN] [--contains TEXT] [--older-than AGE]
	Deletes the mail without notifying anyone.

*repository expire* NAME --older-than AGE
	Deletes the mail that is older than AGE.

*session list* [ADDRESS]
	Lists the client sessions on this node.

*session disconnect* SESSION
	Closes a session's connection at once.

*vault list* ACCOUNT [--since TIME] [--until TIME] [--folder PATH] [--limit N]
	Lists deleted mail, newest deletion first. ACCOUNT is an address or an account id. Dates are local time; --until is exclusive. The default limit is 1000.

*vault search* ACCOUNT TERM... [--since TIME] [--until TIME] [--folder PATH] [--limit N]
	Lists deleted mail that matches every term. A term may start with subject:, from:, to:, date: or text:.

*vault restore* ACCOUNT MESSAGE... [--folder PATH] [--to ADDRESS]
	Restores deleted messages to --folder, by default Restored-Messages. --to names another user.

*vault restore* ACCOUNT --all [--folder PATH] [--to ADDRESS] [--since TIME] [--until TIME] [--from PATH]
	Restores all that match --since, --until and --from, by default each to where it was.

*vault export* ACCOUNT FILE|- [--all] [--since TIME] [--until TIME] [--folder PATH] [--limit N]
	Writes deleted mail to a new mbox file or to standard output.

*vault purge* ACCOUNT MESSAGE...
	Removes messages from the vault. They cannot be restored afterwards.

*vault purge* ACCOUNT --all [--since TIME] [--until TIME] [--folder PATH] [--limit N]
	Does the same for all that match. Without --limit, a task purges more than 100.

*journal* ACCOUNT [--since TIME] [--until TIME] [--by ACTOR] [--folder PATH] [--subject WORDS] [--limit N]
	Shows the latest changes of an account, and who made them. A TIME is a duration before now, such as 2h, or a date, such as yesterday. An ACTOR is a login, the name of an app password or token, a protocol, an IP address, the kind or id of a task, or one of password, admin, script and rule.

*undo* ADDRESS --since TIME [--until TIME] [--by ACTOR] [--folder PATH] [--dry-run] [--grant CODE]
	Takes back deletions, moves, flag changes, and deletions, renames and ACL changes of folders. New mail and later changes by other actors stay. It gives access again only after a confirmation, or with the CODE that it has shown.

*retention list*
	Lists every scope that has expiry rules or a legal hold.

*retention show* SCOPE
	Shows the expiry rules and the legal hold of a SCOPE: all, a domain, an address, or the id of an account.

*retention expire* SCOPE FOLDER AGE|never
	Deletes mail daily that has been in FOLDER for AGE days. FOLDER is a path or a special use. A narrower scope overrides a wider one.

*retention remove* SCOPE FOLDER
	Removes an expiry rule.

*retention hold* SCOPE
	Sets a legal hold: nothing leaves the vault by purge, expiry or the removal of the user.

*retention release* SCOPE
	Releases the legal hold that is set on this scope.

*usage* [DOMAIN]
	Shows accounts, messages and bytes per domain. The figures lag by usage.delay.

*token list*
	Lists API tokens and when each was last used.

*token self*
	Shows the caller's role, its domain and the routes that it may use.

*token create* NAME read|operate|admin [DAYS [DOMAIN]] [--tenant TENANT]
	Creates an API token and prints it once. To rotate a token, create its successor and revoke the old one. With 0 days it never expires; DOMAIN restricts it to one domain, and --tenant to a tenant's domains.

*token revoke* TOKEN
	Revokes the token with the id that *token list* shows.

## Monitoring

*status*
	Shows the node's version, engine and readiness.

*health*
	Lists problems that need attention. Exits with 1 if there are any.

*config* [WORD...]
	Lists the settings that were changed, with their sources, and changes that wait for a reload or restart. With a name or words, it lists the matching settings with their descriptions. Secrets are hidden. If the server is stopped, it reads the file.

*certificate*
	Lists the names that clients and other servers use for this server, whether a certificate covers each, and whether its DNS record leads here.

*certificate reload*
	Makes this node read its certificates and keys again. After an error, it keeps the old ones.

*certificate challenge* RESPONSE
	Makes every node answer an HTTP-01 challenge at acme.listen, for a day. It is the hook for an ACME client.

*alive*
	Exits with 0 if the server process responds.

*ready*
	Exits with 0 if the node can accept mail.

*overview*
	Shows the figures of the web page's first screen.

*history* [MINUTES]
	Shows the latest value of each plotted series. --json prints all samples.

*metrics*
	Prints the metrics in Prometheus text format.

*trace* MESSAGE-ID [ADDRESS]
	Shows each step taken for a message. Give its Message-ID or the id in the SMTP reply; add the recipient if the id alone finds nothing.

*nodes*
	Lists the nodes seen in the last day and how long each has been silent.

*bus status*
	Shows whether RabbitMQ is connected, and notification counts.

*consumer list*
	Shows each consumer's backlog, retries and dead letters.

*dead-letter list* [--consumer NAME] [--domain DOMAIN] [--address ADDRESS]
	Lists events that failed permanently, and messages that could not be indexed.

*dead-letter show* LETTER
	Shows one dead letter and why it failed.

*dead-letter redeliver* LETTER...
	Retries dead letters and deletes those that succeed. Exits with 1 if any fails.

*dead-letter redeliver* --all [--consumer NAME] [--domain DOMAIN] [--address ADDRESS]
	Does the same for all that match.

*dead-letter delete* LETTER...
	Deletes dead letters without retrying them.

*dead-letter delete* --all [--consumer NAME] [--domain DOMAIN] [--address ADDRESS]
	Does the same for all that match.

## Maintenance

*check* [ADDRESS|all [ROWS-PER-SECOND]]
	Looks for inconsistencies without changing anything, and waits for the result. Exits with 1 if mail is lost, or if something could not be checked.

*repair* [ADDRESS|all [ROWS-PER-SECOND]] [--accept-loss]
	Repairs derived data, and waits for the result. With an address, --accept-loss also gives up what is lost (with Cassandra, try nodetool repair --full first): it rebuilds the account from what still exists, even if it is healthy, renews its UIDVALIDITYs, discards its journal, and resets lost Sieve scripts, identities and submission records.

*gc* [all [ROWS-PER-SECOND]] [--only-copy]
	Collects content that no message refers to, and waits for the result. --only-copy instead removes purged mail from a full bucket that refuses the store's token; stop every other copy of the store first.

*reindex* [SUBJECT|all [ROWS-PER-SECOND]]
	Rebuilds the search index, and waits for the result. SUBJECT is ADDRESS, ADDRESS/MAILBOX or ADDRESS/MAILBOX;UID=N.

*task kinds*
	Lists the kinds of task.

*task submit* KIND [SUBJECT|all [ROWS-PER-SECOND]]
	Starts a task and prints its id. Any node may run it, and it resumes after a crash.

*task list*
	Lists queued, running and finished tasks.

*task show* TASK
	Shows a task's state, counts, findings and last error.

*task await* TASK
	Waits for a task to finish. Exits with 1 unless it succeeded.

*task cancel* TASK
	Cancels a task. Work that it has finished is kept.

*task dismiss* TASK
	Takes a failed task off the list. A periodic task then becomes due again.

*index status* ADDRESS
	Shows the size and progress of a user's search index.

*index rebuild* ADDRESS
	Rebuilds a user's search index in the background. Unlike *reindex*, it does not resume after a restart.

*blobs audit*
	Counts live, deleted and orphaned content, and checks that each message's content exists. It changes nothing, and exits with 1 if content is missing.

*blobs tidy*
	Schedules orphaned content for removal after content.grace. Exits with 1 if that is refused.

*suspects release*
	Lets this node try the mail again that it has set aside after crashes.

*compact*
	Rewrites the RocksDB files so that they no longer contain removed mail.

## Backup and migration

*backup run* [--full] [--take-over]
	Writes a run to the destination in the settings (backup.directory or backup.s3\_bucket), and prunes old runs. --full copies everything again. --take-over continues the backup of another installation, such as the one that this was restored from, or one whose runs have gone.

*backup final* [--nodes-stopped]
	Stops every node, writes a last run, and retires the store if that run is complete. Restore it with --keep-uidvalidity. --nodes-stopped confirms that the nodes which have not signed off are stopped.

*backup prune* [--remove N]
	Removes the runs that the backup.keep settings do not keep, and unused objects. --remove also removes run N, even if it is unreadable or another installation's.

*backup accept-risk*
	Stops deferring the mail that damaged rows keep out of backups. A restore will lose that mail.

*backup list*
	Lists the runs at the destination in the settings.

*backup verify* [--run N] [--jobs N]
	Reads a run (by default the newest), and verifies every checksum and the content key. Exits with 1 if anything is damaged or missing.

*backup* FOLDER [--full]
	Copies a checkpoint of a running embedded server to FOLDER. Files already there are not copied again unless --full is given.

*backup list* FOLDER
	Lists the complete checkpoint backups in FOLDER.

*backup verify* FOLDER [BACKUP]
	Verifies every checksum of the checkpoint backups in FOLDER. Exits with 1 if anything is damaged or missing.

*backup remove* FOLDER BACKUP
	Deletes a backup and the files that no other backup needs.

*restore* [--run N] [--jobs N] [--keep-uidvalidity]
	Restores a run (by default the newest) into the empty stores that the settings name, and verifies every message. Mailboxes get a new UIDVALIDITY; --keep-uidvalidity is for the run of *backup final*. With any other run it skips UIDs, and clients delete the mail that came later.

*restore* FOLDER DIRECTORY [BACKUP] [--keep-uidvalidity]
	Does the same with a checkpoint backup from FOLDER, into an empty DIRECTORY.

*restore-account* ADDRESS [--run N] [--folder PATH] [--to ADDRESS] [--into PATH] [--scripts] [--with-purged] [--other-tenant]
	Copies the user's mail that is missing or damaged on the running server out of a run (by default the newest). A removed user is created again, disabled. --scripts adds the Sieve scripts, inactive. --with-purged also restores purged mail. --other-tenant lets the mail go to another tenant than it had.

*restore-account* FOLDER ADDRESS [BACKUP] [--folder PATH] [--to ADDRESS] [--into PATH] [--scripts] [--with-purged] [--other-tenant] [--scratch DIRECTORY]
	Does the same with a checkpoint backup, which it first unpacks below --scratch (/var/tmp).

*checkpoint list*
	Lists the checkpoints.

*checkpoint take*
	Creates a checkpoint, which is kept for ten minutes unless it is renewed.

*checkpoint drop* CHECKPOINT
	Deletes a checkpoint.

*uidvalidity renew*
	Assigns a new UIDVALIDITY to every mailbox.

*uidvalidity renew* ADDRESS
	Does the same for one user.

*uidvalidity renew* --offline DIRECTORY
	Assigns a new UIDVALIDITY to every mailbox of a stopped server. After restoring a file-system or Cassandra snapshot, run it before starting the server.

*clock accept*
	Confirms that this node's clock is right after a large jump or a long downtime, so that pruning and erasure resume.

*salvage* DIRECTORY
	Discards every change after the damage in the write-ahead log, including acknowledged mail. It keeps a copy of the log and assigns new UIDVALIDITY values.

*convert james* CONF DRAFT [--environment]
	Reads the conf directory of Apache James, and writes a draft of the configuration and the rules into the new directory DRAFT. It lists what it could not translate, and then exits with 1. --environment takes James's env variables from this command's environment. No server is needed.

*convert mailets*
	Lists the mailets and matchers that *convert james* translates. With --json, it also says how each of the others is done here.

*move* ADDRESS|DOMAIN [--accept|--dry-run|--copy-only] [--exclude PATTERN]...
	Copies a user, or each marked user of a domain, from the old server and switches them over. --accept tolerates the differences that the last attempt listed. --dry-run only reports what would stop the move, also before the users are marked. --copy-only leaves the switch for later. --exclude leaves folders out.

*move mark* ADDRESS|DOMAIN
	Marks users as living on the old server, so that their logins are proxied and their mail is relayed.

*move unmark* ADDRESS|DOMAIN [--force]
	Makes users live here without copying anything, and stops fetching their mail from the old server. A domain with users who have not been moved needs --force.

*move list* [DOMAIN]
	Lists the marked and moved users with their progress.

*move show* ADDRESS
	Shows where a user lives, and all differences of the last move.

*move finish* ADDRESS|DOMAIN [--force]
	Fetches mail from the old server for the last time. For a domain, unknown addresses are no longer relayed. It refuses while mail or addresses that have had mail are left there, unless --force gives them up.

*import maildir* FOLDER ADDRESS --manifest FILE [--into PATH] [--sync] [--keep-uids] [--uidl-format FORMAT]
	Imports a Maildir tree (Maildir++ or nested directories) with flags, keywords and dates. Messages listed in the manifest are skipped, so the command can be repeated. A repetition applies flag changes and moves, with or without --sync. --keep-uids takes UIDs and POP3 UIDLs from dovecot-uidlist; --uidl-format does the same with Dovecot's pop3\_uidl\_format.

*import mbox* FILE|FOLDER ADDRESS --manifest FILE [--into PATH] [--sync] [--format NAME|--mboxo]
	Imports an mbox file into INBOX or PATH, or a directory of mbox files as a folder tree, with flags, keywords and Gmail labels. The format is auto, mboxrd, mboxo, mboxcl or mboxcl2; --mboxo means --format mboxo. A repetition applies flag changes and moves, with or without --sync.

*import verify* MANIFEST ADDRESS [--maildir FOLDER|--mbox FILE] [--into PATH] [--format NAME|--mboxo]
	Compares the account with the manifest and with the source, and names every message or folder that is missing or differs. Exits with 1 if there is any. The options name a source that has moved, or that the manifest does not record.

*import forget* ADDRESS
	Clears the record of copied mail, so that the next import copies it again. The mail is kept.

*import imap* HOST USER ADDRESS [--port N] [--starttls|--clear] [--ca FILE] [--act-as USER] [--oauth] [--into PATH] [--folder PATTERN]... [--compare] [--sync] [--keep-uids [--pop3-port N|--no-pop3]] [--rate N]
	Starts a task that copies mail, ACLs and METADATA from another IMAP server. The password, or with --oauth an access token, is read from standard input. The default is TLS on port 993. A pattern that starts with ! excludes mailboxes; --compare only reports differences; --keep-uids keeps UIDVALIDITY, UIDs and POP3 UIDLs. A repetition applies flag changes and moves, with or without --sync.

*import domain* DOMAIN HOST [--master USER|--microsoft TENANT|--google] [--client-id ID] [--token-url URL] [--users FILE] [--skip ADDRESS]... [--port N] [--starttls|--clear] [--ca FILE] [--into PATH] [--folder PATTERN]... [--compare] [--at-once N] [--rate N]
	Imports all users of a domain from another IMAP service in one task, and waits for it. Standard input is the master user's password, Microsoft's client secret, or Google's service account key. --users names a CSV file of old names and new addresses, and --skip a user who has no mail there. Repeated, it applies what has changed at the source.

*import report* DOMAIN
	Prints each user's counts from the last *import domain*, and each message that did not come. Exits with 1 unless everything has come.

*import manifest* ADDRESS
	Prints the manifest of mail copied from and to other IMAP servers.

*export maildir* ADDRESS FOLDER [--folder PATH] [--flags] [--manifest FILE]
	Writes a user's mail as a Maildir++ tree, with its flags even without --flags. Files from an earlier export are kept.

*export mbox* ADDRESS FILE --folder PATH [--flags] [--manifest FILE]
	Writes one mailbox to a new mbox file (mboxrd). --flags adds Status, X-Status and X-Keywords fields to the messages.

*export imap* ADDRESS HOST USER [--port N] [--starttls|--clear] [--ca FILE] [--act-as USER] [--oauth] [--into PATH] [--folder PATTERN]... [--compare] [--rate N]
	Starts a task that copies a user's mail to another IMAP server. The options are those of *import imap*, except --sync.

## Clusters

*schema create* [--nodes-stopped]
	Creates the missing tables, and with Cassandra the keyspace. It alters no option or replication factor, and is safe to repeat. --nodes-stopped also upgrades a cluster that is older than 0.9.0, after which its former release cannot start. It refuses while a node is running.

*schema check*
	Compares the tables with what this release requires.

*schema upgrade*
	Adds missing tables and resets table options, except a longer gc\_grace\_seconds. It applies cassandra.replication, which may change a factor by one if the last change has been repaired. It needs a user who may alter the keyspace. With PostgreSQL, run it after pg\_upgrade too.

*schema adopt* [--keep-uidvalidity] [--take-over]
	Accepts a PostgreSQL database that was restored, or a standby that was promoted by force. Stop all nodes first. The next one to start renews UIDVALIDITY and puts the queue on hold. --keep-uidvalidity does neither; it is only for a copy that was made after every node had stopped. The database counts as a copy unless --take-over confirms that the original will never serve again.

*schema switchover*
	Prepares a planned switchover of asynchronous PostgreSQL. It defers mail for two minutes, or until the standby is promoted, and fails unless a standby in postgresql.connection has caught up. With a single host there, check that yourself. A promotion within 90 seconds keeps UIDVALIDITY.

*schema import* DIR
	Copies everything from the data directory of a stopped embedded server into a PostgreSQL database or Cassandra keyspace without mail, keeping UIDs and ids. The copy's queue is on hold, and its backups wait for a take-over. If it is interrupted, repeat it.

*store status*
	Shows which content stores and keys the mail needs, and how many changes a copy lacks.

*store copy* FILE
	Copies a running embedded server into the stores that the configuration FILE names, verifies the copy, and catches up with the changes. Repeat it to resume, or to catch up again.

*store switch* FILE [--nodes-stopped]
	Completes the copy: it checks that the server can start and read all mail with the new settings, stops the server, copies the last changes, retires the old store and opens the new one. From PostgreSQL to Cassandra, it stops every node and then copies everything. If it is interrupted, repeat it. --nodes-stopped confirms that the nodes which have not signed off are stopped.

*store cancel*
	Gives up a copy, so that the server stops logging changes for it.

*store take-over*
	Makes this store the current one after a rename, a restore, a rollback or a clone. It then removes from the bucket, and continues and prunes the original's backup. Stop every other copy for good first. It releases the queued mail that a copy has inherited; other held mail stays on hold.

*store revive* [--never-served]
	Lets a retired or frozen store serve again. For a retired one, --never-served confirms that the store that replaced it has never served.

*store encrypt*
	Turns on encryption at rest. The first time, it creates a key and names it in the configuration. After a restart, it encrypts what the store already has, while mail is served.

*store retire-key* NAME [--lost]
	Encrypts everything again with the first key of content.key\_file while mail is served, makes a full backup, and says when the key NAME may leave the file. For a key that accept-loss has given up, --lost deletes the rows that cannot be read, such as DKIM keys and queued mail.

*store move-content*
	Copies the content of content.fallback\_store to content.store, verifies it, and says when the fallback can go.

*store empty-fallback*
	Does the same as move-content, and removes the verified content from the fallback.

*store accept-loss*
	Lets the server start without a key or a content store that is lost. If none is, it lets a copy or a move go on without the files that the content folder lacks. It deletes nothing, but the mail that needs them stays unreadable.

*store repair*
	Replaces the damaged rows that keep the server from starting: the feature level, the default quota, and the records of a retired store or an incomplete restore. It changes no intact row. Run it on a stopped node, with the newest release that has used the store.

*consistency status*
	Shows the consistency levels in use for reads, writes and deletes.

*consistency pin* read|write|delete primary|fallback
	Keeps one kind of request at its primary or fallback level.

*consistency release* read|write|delete
	Returns one kind of request to automatic fallback.

*dc status*
	Shows each data centre's state, replication lag and mail that is not replicated yet, and whether users and domains can be changed.

*dc drain* DC [--to DC]
	Starts moving every account out of a data centre, by default to the only other one that is in. It is complete when *dc status* shows that one as reconciled.

*dc failover* DC --to DC [--force]
	Has another data centre take over the accounts and the queue of an unreachable one. IMAP clients of those accounts resynchronise. --force accepts a target that has returned and not rejoined, which may lack mail.

*dc rejoin* DC [--force]
	Lets a returned data centre read from its own replicas again; run a full Cassandra repair first. --force skips the check for that repair. Also ends a drain.

*uncertain list*
	Lists writes whose outcome is unknown. The server resolves them automatically.

*uncertain show* OPERATION
	Shows one uncertain write.

*uncertain resolve* OPERATION
	Tries to resolve an uncertain write now.

## Other

*openapi*
	Prints the OpenAPI description of the admin API.

*requests*
	Lists the API requests that each command makes.

*completion* bash|zsh
	Prints a completion script for the shell.

*help* [COMMAND|WORD|commands|all]
	Shows the help of one command or group, a list of all groups, or the help of all commands. Any other word is searched for in the commands and settings.

; End of the generated lines.
# EXIT STATUS

*0*
	The command succeeded.

*1*
	The command was refused or failed, or a check found a problem.

*64*
	The command line is invalid.

*66*, *73*
	A file or backup does not exist, or cannot be written.

*69*
	The server does not respond.

*78*
	The configuration is invalid.

# SEE ALSO

*holdfastd*(8), *holdfast.conf*(5)
