-- Holdfast's users. A row stays until Holdfast has erased the account.
SET client_min_messages = warning;
CREATE TABLE IF NOT EXISTS holdfast_user (
	account text PRIMARY KEY,
	login text, -- the user's address in Holdfast
	address text, -- the sender of invitations; NULL: Holdfast does not list the user
	name text,
	aliases text[] NOT NULL DEFAULT '{}',
	shares_revoked_us bigint NOT NULL DEFAULT 0, -- the last lockdown that has been applied
	saved_at timestamptz
);
-- This column keeps the login after the user's removal, because folders that go to another user are named after it.
ALTER TABLE holdfast_user ADD COLUMN IF NOT EXISTS last_login text;
UPDATE holdfast_user SET last_login = login WHERE last_login IS NULL;

-- This table has the owners of the other addresses by which meetings name users, such as user+detail@domain. Holdfast can
-- say only where an address leads now, so the former owner must be recorded here.
CREATE TABLE IF NOT EXISTS holdfast_spelling (
	address text PRIMARY KEY,
	account text NOT NULL
);

-- SOGo finds a user by an alias only if that has a column to itself. No password matches "!".
CREATE OR REPLACE VIEW holdfast_staff AS
SELECT account AS c_uid, account AS c_name, '!'::text AS c_password, name AS c_cn, address AS mail,
	aliases[1] AS alias_1, aliases[2] AS alias_2, aliases[3] AS alias_3, aliases[4] AS alias_4,
	aliases[5] AS alias_5, aliases[6] AS alias_6, aliases[7] AS alias_7,
	nullif(array_to_string(aliases[8:], ' '), '') AS more_aliases, login
FROM holdfast_user WHERE address IS NOT NULL;

-- The SOGo for free/busy requests reads this empty view in place of sogo_acl.
CREATE OR REPLACE VIEW holdfast_no_shares AS
SELECT 0 AS c_folder_id, ''::varchar AS c_object, ''::varchar AS c_uid, ''::varchar AS c_role WHERE false;
