-- SPDX-License-Identifier: MIT
--
-- Pushes a job in the caller's transaction. Applications use the wrappers in push_function.sql and
-- push_procedure.sql, which make the push atomic. Because a function calls this procedure, it must
-- neither control transactions nor return a result set.
--
-- Plain reads use the caller's snapshot, which may be old. The procedure confirms what they find
-- with a locking read, and detects what they miss as a duplicate-key error. It locks by primary key
-- where possible: a lock on a secondary index also covers the adjacent gap, which would block
-- unrelated pushes until the caller commits.
--
-- A successor is a job that waits for a reserved job to release its unique key.
CREATE PROCEDURE jobqueue_store_job(
    p_id VARBINARY(128),
    p_queue VARBINARY(129),
    p_name VARBINARY(255),
    p_version INT,
    -- 9 minus the priority.
    p_rank INT,
    p_delay_ms BIGINT,
    -- An absolute time that overrides p_delay_ms, or 0.
    p_at BIGINT,
    p_key VARBINARY(1024),
    -- What to do if another job has the unique key. p_replace (on_duplicate=replace) replaces that
    -- job. p_reject (on_duplicate=error) gives the result 'duplicate' instead of 'conflict'.
    p_replace BOOLEAN,
    p_reject BOOLEAN,
    -- How long replacements may postpone a job after its first push, or 0 for no limit.
    p_max_wait_ms BIGINT,
    -- Selects the result if a job with p_id exists: 'conflict' if true, and 'duplicate' if false.
    p_idempotent BOOLEAN,
    -- The job's group or NULL. A job in a group is blocked until the coordinator admits it.
    p_group VARBINARY(128),
    -- Whether the end of the job is reported in the coordinator's journal.
    p_journaled BOOLEAN,
    p_header LONGBLOB,
    p_body LONGBLOB,
    -- p_id, or the id of the job that has the same unique key.
    OUT p_job_id VARBINARY(128),
    -- One of:
    -- - 'stored': the job was stored.
    -- - 'replaced': with p_replace, the push overwrote the waiting job that has its unique key, or
    --   was stored as the successor of a reserved one.
    -- - 'conflict': nothing was stored because the id or the unique key is in use, and the push
    --   allows that (see p_idempotent and p_reject).
    -- - 'duplicate': the same, but the push asked for this to be treated as an error.
    -- - 'full': nothing was stored because the queue has reached its capacity.
    OUT p_result VARBINARY(16)
)
SQL SECURITY INVOKER MODIFIES SQL DATA
BEGIN
    DECLARE MAX_ATTEMPTS INT DEFAULT 5;
    -- Bytes 4 to 6 of a header that has retention flags (driver/retention_flags.h). Bytes 7 to 14
    -- are then the deduplication window, and byte 17 is the flag for keeping the job's result.
    DECLARE RETENTION_TAG BINARY(3) DEFAULT X'a169d3';

    DECLARE v_now BIGINT DEFAULT {now};
    DECLARE v_has_retention BOOLEAN DEFAULT SUBSTRING(p_header, 4, 3) <=> RETENTION_TAG;
    -- The output. The defaults apply if the id already exists.
    DECLARE v_id VARBINARY(128) DEFAULT p_id;
    DECLARE v_result VARBINARY(16) DEFAULT IF(p_idempotent, 'conflict', 'duplicate');
    -- The row that has the same id.
    DECLARE v_old_seq, v_old_keep_until, v_old_expires_at BIGINT;
    DECLARE v_old_needs_entry BOOLEAN;
    DECLARE v_old_queue, v_old_group VARBINARY(129);
    DECLARE v_old_header LONGBLOB;
    -- The job that has the same unique key.
    DECLARE v_other_id, v_other_group VARBINARY(128);
    DECLARE v_other_seq, v_other_state, v_other_enqueued_at, v_other_admission BIGINT;
    -- The job that the push creates or overwrites.
    DECLARE v_job_state BIGINT;
    DECLARE v_job_group, v_block_key VARBINARY(129);
    DECLARE v_key_state, v_available_at, v_due BIGINT;
    DECLARE v_has_attachments BOOLEAN;
    DECLARE v_seq, v_snapshot_seq, v_capacity, v_remaining BIGINT;
    -- v_stale: the snapshot may be out of date, so a locking read is needed. v_overwrite: the push
    -- replaces a waiting job. v_conflict: the write raised a duplicate-key error.
    DECLARE v_stale, v_overwrite, v_conflict BOOLEAN;
    DECLARE v_attempt INT DEFAULT 0;

    DECLARE duplicate_key CONDITION FOR 1062;
    DECLARE CONTINUE HANDLER FOR duplicate_key SET v_conflict = TRUE;
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;

    IF p_idempotent AND p_replace THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT =
            'jobqueue: idempotent must be used without on_duplicate=replace';
    END IF;

    -- The id of a job whose retention has ended may be used again. That job's row is locked here
    -- and overwritten in step 4, because deleting and inserting the same id would take gap locks. A
    -- dead job's row in jobqueue_expiry is locked first, which makes maintenance skip the job
    -- instead of trying to delete it.
    SELECT seq, keep_until, IF(state_or_worker = {STATE_DONE}, due - {DUE_DONE}, keep_until)
    INTO v_old_seq, v_old_keep_until, v_old_expires_at
    FROM jobqueue_job WHERE id = p_id;
    IF v_old_expires_at <= v_now THEN
        SET v_snapshot_seq = v_old_seq, v_old_seq = NULL;
        IF v_old_keep_until IS NOT NULL THEN
            SELECT keep_until INTO v_old_keep_until
            FROM jobqueue_expiry WHERE keep_until = v_old_keep_until AND seq = v_snapshot_seq
            FOR UPDATE;
        END IF;
        SELECT seq, IF(state_or_worker = {STATE_DONE}, due - {DUE_DONE}, keep_until),
            journaled AND state_or_worker = {STATE_DEAD}, queue, group_name, header
        INTO v_old_seq, v_old_expires_at, v_old_needs_entry, v_old_queue, v_old_group, v_old_header
        FROM jobqueue_job WHERE seq = v_snapshot_seq
        FOR UPDATE;
    END IF;

    attempts: WHILE v_old_seq IS NULL OR v_old_expires_at <= v_now DO
        SET v_attempt = v_attempt + 1, v_stale = v_attempt > 1, v_conflict = FALSE, v_capacity = 0,
            v_snapshot_seq = NULL, v_other_id = NULL, v_other_seq = NULL, v_other_state = NULL,
            v_other_group = NULL;
        IF v_attempt > MAX_ATTEMPTS THEN
            SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT =
                'jobqueue: too many concurrent changes to the unique key; retry the transaction';
        END IF;

        -- Step 1: find the job with the same unique key. A replacement prefers the successor.
        IF p_key IS NOT NULL AND p_replace THEN
            SELECT seq INTO v_snapshot_seq
            FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
            WHERE queue = p_queue AND unique_key = p_key
                AND key_state IN ({KEY_OWNER}, {KEY_SUCCESSOR})
            ORDER BY key_state DESC LIMIT 1;
            IF v_snapshot_seq IS NOT NULL AND NOT v_stale THEN
                -- Lock the job that the snapshot showed. v_stale stays true if that job no longer
                -- has the key, because the SELECT then assigns nothing. It is also true if the job
                -- has gained a successor. In both cases the lookup is repeated below, with a
                -- locking read.
                SET v_stale = TRUE;
                SELECT seq, state_or_worker, id, enqueued_at, group_name, admission,
                    has_successor AND key_state = {KEY_OWNER}
                INTO v_other_seq, v_other_state, v_other_id, v_other_enqueued_at, v_other_group,
                    v_other_admission, v_stale
                FROM jobqueue_job FORCE INDEX (PRIMARY)
                WHERE seq = v_snapshot_seq
                    AND queue = p_queue AND unique_key = p_key AND key_state IS NOT NULL
                FOR UPDATE;
            END IF;
            IF v_stale THEN
                SELECT seq, state_or_worker, id, enqueued_at, group_name, admission
                INTO v_other_seq, v_other_state, v_other_id, v_other_enqueued_at, v_other_group,
                    v_other_admission
                FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
                WHERE queue = p_queue AND unique_key = p_key
                    AND key_state IN ({KEY_OWNER}, {KEY_SUCCESSOR})
                ORDER BY key_state DESC LIMIT 1
                FOR UPDATE;
            END IF;
        ELSEIF p_key IS NOT NULL THEN
            SELECT id INTO v_other_id
            FROM jobqueue_job
            WHERE queue = p_queue AND unique_key = p_key AND key_state = {KEY_OWNER};
            -- Confirm the owner with a locking read if the snapshot may be old, as it may under
            -- REPEATABLE READ. MariaDB executes only the first versioned comment, and MySQL only
            -- the second.
            IF v_stale OR (v_other_id IS NOT NULL AND
                /*M!100600 @@tx_isolation */ /*!80000 @@transaction_isolation */ NOT LIKE 'READ-%')
            THEN
                SET v_other_id = NULL;
                SELECT id INTO v_other_id
                FROM jobqueue_job
                WHERE queue = p_queue AND unique_key = p_key AND key_state = {KEY_OWNER}
                LOCK IN SHARE MODE;
            END IF;
            IF v_other_id IS NOT NULL THEN
                SET v_id = v_other_id,
                    v_result = IF(p_reject AND v_id <> p_id, 'duplicate', 'conflict');
                LEAVE attempts;
            END IF;
        END IF;

        -- Step 2: decide what to store. If the push overwrites a waiting job, that job keeps its
        -- id, and p_id is not stored.
        SET v_overwrite = (v_other_state < {FIRST_WORKER}) IS TRUE,
            v_available_at = GREATEST(v_now, IF(p_at > 0, p_at, v_now + p_delay_ms));
        IF v_overwrite AND p_max_wait_ms > 0 THEN
            SET v_available_at =
                GREATEST(v_now, LEAST(v_available_at, v_other_enqueued_at + p_max_wait_ms));
        END IF;
        SET v_job_group = IF(v_overwrite, IFNULL(v_other_group, p_group), p_group),
            v_job_state = CASE
                WHEN v_other_state = {STATE_SUCCESSOR} OR v_other_state >= {FIRST_WORKER}
                    THEN {STATE_SUCCESSOR}
                WHEN v_available_at > v_now THEN {STATE_DELAYED}
                WHEN v_job_group IS NULL THEN {STATE_READY}
                ELSE {STATE_BLOCKED} END,
            v_block_key = IF(v_job_state = {STATE_BLOCKED}, CONCAT(v_job_group, X'00'), X'');
        -- A blocked job is in the future only if the clock has stepped back. This job must not
        -- overtake it. In a serializable transaction the read would lock the end of the group.
        IF v_job_state = {STATE_BLOCKED} AND
            /*M!100600 @@tx_isolation */ /*!80000 @@transaction_isolation */ <> 'SERIALIZABLE'
        THEN
            SELECT IFNULL(MAX(available_at), v_available_at) INTO v_available_at
            FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
            WHERE state_or_worker = {STATE_BLOCKED} AND queue = p_queue AND block_key = v_block_key
                AND `rank` = p_rank AND available_at > v_now;
        END IF;
        SET v_due = IF(v_job_state = {STATE_DELAYED}, v_available_at, NULL),
            v_key_state = CASE WHEN v_other_seq IS NOT NULL THEN {KEY_SUCCESSOR}
                               WHEN p_key IS NOT NULL THEN {KEY_OWNER} END;
        IF NOT v_overwrite THEN
            SELECT capacity, remaining INTO v_capacity, v_remaining
            FROM jobqueue_capacity WHERE queue = p_queue;
        END IF;

        -- Step 3: check the capacity. The free space is estimated as its value at the last count,
        -- minus the jobs pushed since (jobqueue_size_delta). Count the queue only if none is left.
        IF v_capacity > 0 THEN
            SELECT v_remaining - IFNULL(SUM(added), 0) INTO v_remaining
            FROM jobqueue_size_delta WHERE queue = p_queue;
            IF v_remaining <= 0 THEN
                SELECT v_capacity - COUNT(*) INTO v_remaining
                FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
                WHERE queue = p_queue AND (state_or_worker >= {FIRST_WORKER} OR state_or_worker IN (
                    {STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED}, {STATE_DEAD},
                        {STATE_SUCCESSOR},
                    {STATE_BLOCKED}));
            END IF;
            -- A journaled job belongs to a flow, whose creator has checked the capacity.
            IF v_remaining <= 0 AND NOT p_journaled THEN
                SET v_result = 'full';
                LEAVE attempts;
            END IF;
        END IF;

        -- Step 4: write the new job.
        IF NOT v_overwrite THEN
            IF v_old_seq IS NULL THEN
                INSERT INTO jobqueue_job
                SET id = p_id, queue = p_queue, name = p_name, version = p_version,
                    `rank` = p_rank,
                    state_or_worker = v_job_state, key_state = v_key_state, due = v_due,
                    enqueued_at = v_now, available_at = v_available_at,
                    deadline_base = v_now, journaled = p_journaled,
                    group_name = p_group, block_key = v_block_key, unique_key = p_key,
                    header = p_header, body = p_body;
            ELSE
                UPDATE jobqueue_job
                SET queue = p_queue, name = p_name, version = p_version, `rank` = p_rank,
                    state_or_worker = v_job_state, key_state = v_key_state, due = v_due,
                    enqueued_at = v_now, available_at = v_available_at,
                    deadline_base = v_now, journaled = p_journaled,
                    group_name = p_group, block_key = v_block_key, unique_key = p_key,
                    header = p_header, body = p_body,
                    deliveries = 0, failures = 0, crashes = 0, releases = 0, stalls = 0,
                    snoozes = 0, snoozed_since = 0, rescued = 0, cancel = 0, result = NULL,
                    suspensions = 0, awaited = NULL,
                    fence = 0, nonce = 0, reason = 0, has_successor = 0, died_at = 0,
                    keep_until = NULL, error = NULL, history = NULL
                WHERE seq = v_old_seq;
            END IF;
        END IF;
        -- The write hit a unique index. If p_id is what exists already, stop with the default
        -- result.
        IF v_conflict THEN
            IF v_old_seq IS NULL AND
                EXISTS (SELECT 1 FROM jobqueue_job WHERE id = p_id LOCK IN SHARE MODE)
            THEN
                LEAVE attempts;
            END IF;
            -- A concurrent push has taken the unique key.
            ITERATE attempts;
        END IF;

        -- Step 5: update the other job. An overwritten job keeps its retention flags.
        IF v_overwrite THEN
            UPDATE jobqueue_job
            SET name = p_name, version = p_version, `rank` = p_rank, body = p_body,
                header = IF(v_has_retention AND SUBSTRING(header, 4, 3) = RETENTION_TAG,
                    INSERT(p_header, 4, 14, CONCAT(SUBSTRING(header, 4, 13),
                        GREATEST(SUBSTRING(header, 17, 1), SUBSTRING(p_header, 17, 1)))),
                    p_header),
                state_or_worker = v_job_state, group_name = v_job_group, block_key = v_block_key,
                admission = 0, due = v_due, available_at = v_available_at, deadline_base = v_now,
                deliveries = 0, failures = 0, crashes = 0, releases = 0, stalls = 0,
                snoozes = 0, snoozed_since = 0, rescued = 0, cancel = 0, result = NULL,
                suspensions = 0, awaited = NULL
            WHERE seq = v_other_seq;
            SET v_id = v_other_id;
        ELSEIF v_other_seq IS NOT NULL THEN
            UPDATE jobqueue_job SET has_successor = 1 WHERE seq = v_other_seq;
        END IF;
        -- A reused row loses its attachments. It is locked, so this read locks nothing more.
        SET v_seq = IF(v_overwrite, v_other_seq, v_old_seq);
        IF v_seq IS NOT NULL THEN
            SELECT has_attachments INTO v_has_attachments
            FROM jobqueue_job WHERE seq = v_seq FOR UPDATE;
        END IF;
        IF v_has_attachments THEN
            {delete_attachments};
            UPDATE jobqueue_job SET has_attachments = 0 WHERE seq = v_seq;
        END IF;
        IF v_capacity > 0 THEN
            INSERT INTO jobqueue_size_delta (queue, added) VALUES (p_queue, 1);
        END IF;

        -- Step 6: tell the coordinator. These inserts lock no row that another transaction needs.
        IF v_old_needs_entry AND NOT v_overwrite THEN
            INSERT INTO jobqueue_journal
            SET queue = v_old_queue, kind = {JOURNAL_CHANGE}, group_name = v_old_group,
                event = {JOB_EVENT_DEAD_DELETED}, job_id = p_id, header = v_old_header;
        END IF;
        IF v_overwrite AND v_other_admission <> 0 THEN
            INSERT INTO jobqueue_journal
            SET queue = p_queue, kind = {JOURNAL_CHANGE}, group_name = v_job_group,
                old_admission = v_other_admission;
        END IF;
        IF v_job_state = {STATE_BLOCKED} THEN
            INSERT INTO jobqueue_journal
            SET queue = p_queue, kind = {JOURNAL_ARRIVAL}, arrival_group = v_job_group,
                job_count = 1;
        END IF;
        SET v_result = IF(v_other_seq IS NULL, 'stored', 'replaced');
        LEAVE attempts;
    END WHILE;

    SET p_job_id = v_id, p_result = v_result;
END
