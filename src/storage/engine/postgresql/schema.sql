-- Holdfast's tables and functions. The script can be repeated while nodes are running.
-- Nodes of two releases call these functions side by side, so a changed signature needs a new function.
--
-- Errors: HF001 is the wrong server, HF002 one without a synchronous standby, HF003 needs the operator, and HF004 passes.

SELECT pg_advisory_xact_lock(hashtext('holdfast schema'));

DO $$ BEGIN
  IF to_regnamespace('holdfast') IS NULL THEN
    CREATE SCHEMA holdfast;
  END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast.timeline() RETURNS bigint LANGUAGE sql AS $$
  SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::bigint
$$;

-- A time, so that a restored database also gets a term above those that the nodes remember.
CREATE OR REPLACE FUNCTION holdfast.term_after(term bigint) RETURNS bigint LANGUAGE sql AS $$
  SELECT greatest(term + 1, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)
$$;

DO $$ BEGIN
  IF to_regclass('holdfast.state') IS NOT NULL THEN
    RETURN;
  END IF;
  CREATE TABLE holdfast.state (
    is_only boolean PRIMARY KEY DEFAULT true CHECK (is_only),
    format bigint NOT NULL,
    timeline bigint NOT NULL,
    term bigint NOT NULL,                 -- changes with each failover or restore
    rolled_back bigint NOT NULL DEFAULT 0, -- the last term that may have begun with lost commits
    renewed bigint NOT NULL DEFAULT 0,     -- the last such term for which UIDVALIDITY is renewed
    is_importing boolean NOT NULL DEFAULT false
  );
  INSERT INTO holdfast.state (format, timeline, term) VALUES (1, holdfast.timeline(), holdfast.term_after(0));
  -- What a node remembers from before this term is about another database, and needs no renewal here.
  UPDATE holdfast.state SET rolled_back = term, renewed = term;

  CREATE TABLE holdfast.records (
    key bytea PRIMARY KEY,  -- table, partition and row
    value bytea NOT NULL,
    version bigint,         -- NULL in compare-and-set tables
    is_deleted boolean NOT NULL,
    expires timestamptz,
    condition bytea         -- of a static row: the columns that a compare-and-set compares
  ) WITH (fillfactor = 90, autovacuum_vacuum_scale_factor = 0.02, toast.autovacuum_vacuum_scale_factor = 0.02);
  CREATE INDEX records_expires ON holdfast.records (expires) WHERE expires IS NOT NULL;
  -- The default compression, pglz, is too slow for message content.
  BEGIN
    ALTER TABLE holdfast.records ALTER value SET COMPRESSION lz4;
  EXCEPTION WHEN feature_not_supported THEN
    ALTER TABLE holdfast.records ALTER value SET STORAGE EXTERNAL;
  END;
END $$;

-- A restore from a dump inserts the state row, so its xmin is no longer that of the last update.
CREATE OR REPLACE FUNCTION holdfast.stamp() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  NEW.written_by := pg_current_xact_id()::xid;
  RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION holdfast.next_xid() RETURNS bigint LANGUAGE sql AS $$
  SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint
$$;

DO $$ BEGIN
  IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'holdfast.state'::regclass AND attname = 'written_by') THEN
    RETURN;
  END IF;
  ALTER TABLE holdfast.state
    ADD promoted bigint,                            -- the term that began with the last promotion
    ADD promoted_xid bigint,                        -- no transaction from this one on is from before it
    ADD unplanned bigint,                           -- the last such term that did not follow a pause
    ADD paused_until timestamptz,                   -- writes are refused, for a planned switchover
    ADD is_alone boolean NOT NULL DEFAULT false,    -- in this term, the manager lets commits go without a standby
    ADD alone_at text,                              -- the server that does so
    ADD restored bigint NOT NULL DEFAULT 0,         -- the last term in which a node has missed its own commits
    ADD holds_queue boolean NOT NULL DEFAULT false, -- the next node to start puts the queue on hold
    ADD written_by xid;
  CREATE TRIGGER stamp BEFORE UPDATE ON holdfast.state FOR EACH ROW EXECUTE FUNCTION holdfast.stamp();
  UPDATE holdfast.state SET promoted = term, promoted_xid = holdfast.next_xid(),
    unplanned = CASE WHEN renewed = term THEN 0 ELSE term END;
END $$;

-- ---- Checks ----

-- Every request calls this, because a pooler can switch servers behind an open connection. It returns the end of a pause.
CREATE OR REPLACE FUNCTION holdfast.check_state(known bigint) RETURNS timestamptz LANGUAGE plpgsql AS $$
DECLARE
  s record;
BEGIN
  IF pg_is_in_recovery() THEN
    RAISE 'the server is a standby' USING ERRCODE = 'HF001';
  END IF;
  SELECT term, timeline, restored, paused_until, written_by, xmin INTO s FROM holdfast.state;
  IF s.term = known AND s.timeline = holdfast.timeline() AND s.restored < known AND s.xmin = s.written_by THEN
    RETURN s.paused_until;
  END IF;
  RAISE 'the database has failed over or was restored' USING ERRCODE = 'HF001';
END $$;

-- For nodes of 0a08e81.
CREATE OR REPLACE FUNCTION holdfast.check_term(known bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM holdfast.check_state(known);
END $$;

-- Every write calls this, because a reload can change these settings.
CREATE OR REPLACE FUNCTION holdfast.check_settings(is_synchronous boolean) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('fsync') = 'off' THEN
    RAISE 'fsync is off, so a crash would lose acknowledged mail' USING ERRCODE = 'HF003';
  ELSIF current_setting('synchronous_commit') = 'off' THEN
    RAISE 'synchronous_commit is off, so a crash would lose acknowledged mail' USING ERRCODE = 'HF003';
  ELSIF current_setting('transaction_isolation') <> 'read committed' THEN
    RAISE 'default_transaction_isolation must be read committed' USING ERRCODE = 'HF003';
  ELSIF is_synchronous AND current_setting('synchronous_commit') = 'local' THEN
    RAISE 'synchronous_commit is local, but postgresql.replication is synchronous' USING ERRCODE = 'HF003';
  ELSIF is_synchronous AND trim(current_setting('synchronous_standby_names')) = '' THEN
    RAISE 'synchronous_standby_names is empty, but postgresql.replication is synchronous' USING ERRCODE = 'HF002';
  END IF;
END $$;

-- In synchronous mode, the commit then waits for the standby even if it changes no row. That makes everything durable
-- that the transaction has seen.
CREATE OR REPLACE FUNCTION holdfast.begin_write(known bigint, is_synchronous boolean) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF holdfast.check_state(known) > clock_timestamp() THEN
    RAISE 'writes are paused for up to two minutes by `holdfastctl schema switchover`' USING ERRCODE = 'HF004';
  END IF;
  PERFORM holdfast.check_settings(is_synchronous);
  IF is_synchronous THEN
    -- A cancelled wait is reported only as a warning.
    PERFORM set_config('client_min_messages', 'warning', true), pg_logical_emit_message(true, 'holdfast', '');
  END IF;
END $$;

-- ---- Failover ----

-- A node calls this on each new connection, with what it remembers: its last term (or 0), that term's timeline, and its
-- last confirmed transaction. `may_have_lost` says that it ran in asynchronous mode then. The function returns no row if
-- it has just found a restore, because an error would undo the record of that.
CREATE OR REPLACE FUNCTION holdfast.enter(known bigint, known_timeline bigint, known_xid bigint, may_have_lost boolean,
  is_managed boolean, is_importer boolean)
RETURNS SETOF holdfast.state LANGUAGE plpgsql AS $$
DECLARE
  s holdfast.state;
  is_promoted boolean;
  is_planned boolean;
  has_lost boolean;
  has_standby boolean := trim(current_setting('synchronous_standby_names')) <> '';
  is_read_only boolean := current_setting('transaction_read_only');
  next_xid bigint := holdfast.next_xid();
  -- Behind a local pooler, every server has the same address. It is then NULL, as over a Unix socket.
  here text := nullif(nullif(host(inet_server_addr()), '127.0.0.1'), '::1') || ' ' || inet_server_port();
BEGIN
  IF pg_is_in_recovery() THEN
    RAISE 'the server is a standby' USING ERRCODE = 'HF001';
  END IF;
  -- A new primary may have no standby yet. If these updates are lost, the next failover repeats them.
  PERFORM set_config('synchronous_commit', 'local', true);
  -- Only a change needs the row's lock. The second pass decides again with it.
  FOR pass IN 1..2 LOOP
    IF pass = 1 THEN
      SELECT * INTO STRICT s FROM holdfast.state;
    ELSE
      SELECT * INTO STRICT s FROM holdfast.state FOR UPDATE;
    END IF;
    is_promoted := s.timeline < holdfast.timeline();
    has_lost := false;
    IF s.is_importing AND NOT is_importer THEN
      RAISE 'an import has not finished; repeat `holdfastctl schema import`' USING ERRCODE = 'HF003';
    ELSIF s.restored = s.term OR EXISTS (SELECT FROM holdfast.state t WHERE t.xmin <> t.written_by) THEN
      RAISE 'the database was restored, so UIDs would be reused; run `holdfastctl schema adopt` once the restore is complete'
        USING ERRCODE = 'HF003';
    ELSIF s.timeline > holdfast.timeline() THEN
      RAISE 'the timeline has gone back; run `holdfastctl schema upgrade` after pg_upgrade, or `schema adopt` after a restore'
        USING ERRCODE = 'HF003';
    ELSIF s.term < known AND NOT (is_promoted AND holdfast.timeline() >= known_timeline) THEN
      RAISE 'the server lacks a failover that this node has seen. Stop it if it is a former primary; run `holdfastctl schema adopt` if it was restored'
        USING ERRCODE = 'HF001';
    END IF;

    IF is_promoted THEN
      -- The margin allows for the difference between the two servers' clocks.
      is_planned := coalesce(clock_timestamp() < s.paused_until - interval '30 s', false);
      -- Patroni also begins a timeline when it restarts the server that ran alone, which has every commit.
      has_lost := known_xid >= next_xid AND s.rolled_back <= known OR NOT is_planned
        AND (may_have_lost OR s.is_alone AND (s.alone_at = here) IS NOT TRUE OR is_managed AND s.term < known);
    ELSIF s.rolled_back <= known AND known > 0 AND known < s.promoted THEN
      -- Another node has begun the term, and may have known less than this one.
      has_lost := known_xid >= s.promoted_xid OR may_have_lost AND known < s.unplanned;
    ELSIF s.rolled_back <= known AND known_xid >= next_xid THEN
      UPDATE holdfast.state SET restored = term;
      RETURN;
    END IF;
    EXIT WHEN NOT is_promoted AND NOT has_lost
      AND (is_read_only OR s.is_alone = (NOT has_standby AND (is_managed OR s.is_alone)));
    CONTINUE WHEN pass = 1;

    s.term := holdfast.term_after(greatest(s.term, known));
    UPDATE holdfast.state SET term = s.term, is_alone = NOT has_standby AND is_managed, alone_at = here;
    IF is_promoted THEN
      UPDATE holdfast.state SET timeline = holdfast.timeline(), promoted = term, promoted_xid = next_xid, paused_until = NULL,
        unplanned = CASE WHEN is_planned THEN unplanned ELSE term END;
    END IF;
    IF has_lost THEN
      UPDATE holdfast.state SET rolled_back = term;
    END IF;
  END LOOP;
  RETURN QUERY SELECT * FROM holdfast.state;
END $$;

-- For nodes of 0a08e81, which remember only their term.
CREATE OR REPLACE FUNCTION holdfast.follow(known bigint, may_have_lost boolean, is_importer boolean)
RETURNS TABLE (format bigint, term bigint, rolled_back bigint, renewed bigint) LANGUAGE sql AS $$
  SELECT format, term, rolled_back, renewed FROM holdfast.enter(known, 1::bigint << 32, 0, may_have_lost, false, is_importer)
$$;

-- ---- Rows ----
-- The planner settings fix the plans to scans of the primary key, whatever the statistics say.

-- With a lock, the read is serial: it waits for a compare-and-set of the partition that is under way.
CREATE OR REPLACE FUNCTION holdfast.scan(known bigint, is_synchronous boolean, lock_id bigint, low bytea, high bytea,
  row_limit bigint, is_backwards boolean, wants_values boolean)
RETURNS TABLE (key bytea, value bytea, version bigint) LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
  paused_until timestamptz; -- an assignment is much cheaper than PERFORM
BEGIN
  IF lock_id IS NOT NULL AND is_synchronous THEN
    PERFORM holdfast.begin_write(known, true);
  ELSE
    paused_until := holdfast.check_state(known);
  END IF;
  IF lock_id IS NOT NULL THEN
    PERFORM pg_advisory_xact_lock_shared(lock_id);
  END IF;
  IF is_backwards THEN
    RETURN QUERY SELECT r.key, r.value, r.version FROM holdfast.records r
      WHERE r.key >= low AND r.key < high AND NOT r.is_deleted AND (r.expires IS NULL OR r.expires > now())
      ORDER BY r.key DESC LIMIT row_limit;
  ELSE
    RETURN QUERY SELECT r.key, CASE WHEN wants_values THEN r.value END, r.version FROM holdfast.records r
      WHERE r.key >= low AND r.key < high AND NOT r.is_deleted AND (r.expires IS NULL OR r.expires > now())
      ORDER BY r.key LIMIT row_limit;
  END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast.get(known bigint, keys bytea[])
RETURNS TABLE (place bigint, value bytea, version bigint) LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
  paused_until timestamptz := holdfast.check_state(known);
BEGIN
  RETURN QUERY SELECT wanted.place, r.value, r.version FROM unnest(keys) WITH ORDINALITY wanted (key, place),
    LATERAL (SELECT * FROM holdfast.records WHERE key = wanted.key LIMIT 1) r
    WHERE NOT r.is_deleted AND (r.expires IS NULL OR r.expires > now());
END $$;

-- With a lock, it is a compare-and-set: if the condition is false, it changes nothing and returns the static row, or NULL.
-- `keys` are distinct and sorted, so that writers cannot deadlock. A NULL in `new_values` is a tombstone.
CREATE OR REPLACE FUNCTION holdfast.write_rows(known bigint, is_synchronous boolean, known_xid bigint, lock_id bigint,
  static_key bytea, expected bytea, new_condition bytea, removed bytea[], keys bytea[], new_values bytea[], versions bigint[],
  seconds bigint[], OUT own_xid bigint, OUT is_conflict boolean, OUT static_row bytea) LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
BEGIN
  PERFORM holdfast.begin_write(known, is_synchronous);
  is_conflict := false;
  IF lock_id IS NOT NULL THEN
    PERFORM pg_advisory_xact_lock(lock_id);
    is_conflict := (SELECT condition FROM holdfast.records WHERE key = static_key) IS DISTINCT FROM expected;
    IF is_conflict THEN
      static_row := (SELECT value FROM holdfast.records WHERE key = static_key);
      RETURN;
    END IF;
  END IF;
  IF cardinality(removed) > 0 THEN
    DELETE FROM holdfast.records WHERE key = ANY (removed);
  END IF;
  INSERT INTO holdfast.records AS r
    SELECT key, coalesce(value, ''), version, value IS NULL, now() + lifetime * interval '1 s',
      CASE WHEN key = static_key THEN new_condition END
    FROM unnest(keys, new_values, versions, seconds) given (key, value, version, lifetime)
  ON CONFLICT (key) DO UPDATE SET value = excluded.value, version = excluded.version, is_deleted = excluded.is_deleted,
    expires = excluded.expires, condition = excluded.condition
  WHERE r.version IS NULL OR (excluded.version, excluded.is_deleted, excluded.value) >= (r.version, r.is_deleted, r.value);
  own_xid := pg_current_xact_id_if_assigned()::text;
  IF own_xid <= known_xid THEN
    RAISE 'the database has gone back' USING ERRCODE = 'HF001';
  END IF;
END $$;

-- For nodes of 0a08e81.
CREATE OR REPLACE FUNCTION holdfast.write(known bigint, is_synchronous boolean, lock_id bigint, static_key bytea,
  expected bytea, new_condition bytea, removed bytea[], keys bytea[], new_values bytea[], versions bigint[], seconds bigint[])
RETURNS SETOF bytea LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY SELECT w.static_row FROM holdfast.write_rows(known, is_synchronous, 0, lock_id, static_key, expected,
    new_condition, removed, keys, new_values, versions, seconds) w WHERE w.is_conflict;
END $$;

-- Removes some expired rows and tombstones, and returns how many.
CREATE OR REPLACE FUNCTION holdfast.expire(known bigint, row_limit bigint) RETURNS bigint LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
  removed bigint;
BEGIN
  PERFORM holdfast.check_state(known);
  DELETE FROM holdfast.records WHERE key = ANY (ARRAY(
    SELECT key FROM holdfast.records WHERE expires <= now() ORDER BY expires LIMIT row_limit FOR UPDATE SKIP LOCKED));
  GET DIAGNOSTICS removed = ROW_COUNT;
  RETURN removed;
END $$;

-- NOTIFY holds a server-wide lock until its commit, which therefore must not wait for a disk or a standby.
CREATE OR REPLACE FUNCTION holdfast.notify(known bigint, payload bytea) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM holdfast.check_state(known), set_config('synchronous_commit', 'off', true),
    pg_notify('holdfast', encode(payload, 'hex'));
END $$;
