-- SPDX-License-Identifier: MIT
--
-- Completes a reserved job in the caller's transaction. Returns no result set. Fails with SQLSTATE
-- 45000 if the worker has lost the job.
--
-- An ordinary job needs only steps 1 to 3, which lock it and then keep or delete it. Steps 4 and 5
-- let other jobs proceed that were waiting for this one. They are part of this procedure because
-- they must commit or roll back with the completion.
CREATE PROCEDURE jobqueue_done(
    p_seq BIGINT,
    p_nonce BIGINT,
    -- How long the done job is retained; 0 deletes it.
    p_keep_ms BIGINT,
    p_result LONGBLOB,
    p_history_entry LONGBLOB,
    -- Whether a retained job becomes a tombstone.
    p_drop_body BOOLEAN
)
SQL SECURITY INVOKER MODIFIES SQL DATA
BEGIN
    DECLARE v_now BIGINT DEFAULT {now};
    -- The shared fragment delete_attachments, in step 3, expects the primary key under this name.
    DECLARE v_seq BIGINT DEFAULT p_seq;
    DECLARE v_own_transaction BOOLEAN;

    -- The job's columns, from step 1.
    DECLARE v_queue, v_key VARBINARY(1024);
    DECLARE v_id, v_group VARBINARY({LANE_MAX});
    DECLARE v_history, v_header LONGBLOB;
    DECLARE v_has_successor, v_has_attachments, v_journaled BOOLEAN;
    DECLARE v_admission INT;

    -- The job that takes over the unique key in step 4, or NULL.
    DECLARE v_successor_state INT;
    DECLARE v_successor_group VARBINARY({LANE_MAX});

    -- A SELECT INTO that finds no row leaves its variables as they are.
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
        CALL jobqueue_end(v_own_transaction, FALSE);
        RESIGNAL;
    END;

    -- Set a savepoint, or start a transaction if the caller has none.
    CALL jobqueue_begin(v_own_transaction);

    -- 1. Lock the job.
    SELECT history, has_attachments,
        queue, unique_key, has_successor,
        group_name, admission, journaled,
        IF(journaled, id, NULL), IF(journaled, header, NULL)
    INTO v_history, v_has_attachments,
        v_queue, v_key, v_has_successor,
        v_group, v_admission, v_journaled,
        v_id, v_header
    FROM jobqueue_job
    WHERE seq = p_seq
        AND nonce = p_nonce
        AND state_or_worker >= {FIRST_WORKER}
    FOR UPDATE;
    IF v_queue IS NULL THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'jobqueue: the lease of the job is lost';
    END IF;

    -- 2. Append to the history, and drop its oldest entry if it is full. Each entry starts with
    -- its length in four bytes: "ab" and "c" are stored as 00000002 "ab" 00000001 "c".
    IF p_keep_ms > 0 AND p_history_entry IS NOT NULL THEN BEGIN
        DECLARE v_entry_count INT DEFAULT 0;
        DECLARE v_entry_length BIGINT;
        DECLARE v_offset, v_second_entry_offset BIGINT DEFAULT 1;

        WHILE v_offset <= LENGTH(v_history) DO
            SET v_entry_length = CONV(HEX(SUBSTRING(v_history, v_offset, 4)), 16, 10);
            SET v_offset = v_offset + 4 + v_entry_length;
            SET v_entry_count = v_entry_count + 1;
            IF v_entry_count = 1 THEN
                SET v_second_entry_offset = v_offset;
            END IF;
        END WHILE;
        IF v_entry_count >= {HISTORY_MAX} THEN
            SET v_history = SUBSTRING(v_history, v_second_entry_offset);
        END IF;
        SET v_history = CONCAT(
            IFNULL(v_history, ''),
            UNHEX(LPAD(HEX(LENGTH(p_history_entry)), 8, '0')),
            p_history_entry);
    END; END IF;

    -- 3. Keep the job as done until the time `due`, or delete it.
    IF v_has_attachments AND (p_keep_ms <= 0 OR p_drop_body) THEN
        {delete_attachments};
        SET v_has_attachments = FALSE;
    END IF;
    IF p_keep_ms > 0 THEN
        UPDATE jobqueue_job
        SET state_or_worker = {STATE_DONE},
            key_state = NULL,
            rescued = 0,
            cancel = 0,
            nonce = 0,
            due = v_now + p_keep_ms,
            due_state = {STATE_DONE},
            result = IFNULL(p_result, result),
            admission = 0,
            history = v_history,
            body = IF(p_drop_body, '', body),
            has_attachments = v_has_attachments,
            category = {CATEGORY_OTHER}
        WHERE seq = p_seq;
    ELSE
        DELETE FROM jobqueue_job WHERE seq = p_seq;
    END IF;

    -- 4. Pass the unique key to its successor.
    IF v_has_successor THEN BEGIN
        DECLARE v_rank INT;
        DECLARE v_available_at BIGINT;

        SELECT group_name, `rank`, available_at,
            CASE
                WHEN available_at > v_now THEN {STATE_DELAYED}
                WHEN group_name IS NULL THEN {STATE_READY}
                ELSE {STATE_BLOCKED}
            END
        INTO v_successor_group, v_rank, v_available_at,
            v_successor_state
        FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
        WHERE queue = v_queue
            AND unique_key = v_key
            AND key_state = {KEY_SUCCESSOR}
        FOR UPDATE;

        -- If a job of the group was blocked at 10:05 and the clock was then set back to 10:00, the
        -- successor also gets the time 10:05, so that it does not overtake that job.
        IF v_successor_state = {STATE_BLOCKED}
            -- Skipped under SERIALIZABLE, where the read would block other pushes. MariaDB executes
            -- only the first versioned comment, and MySQL only the second.
            AND /*M!100600 @@tx_isolation */ /*!80000 @@transaction_isolation */ <> 'SERIALIZABLE'
        THEN
            SELECT IFNULL(MAX(available_at), v_available_at) INTO v_available_at
            FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
            WHERE state_or_worker = {STATE_BLOCKED}
                AND queue = v_queue
                AND block_key = CONCAT(v_successor_group, X'00')
                AND `rank` = v_rank
                AND available_at > v_now;
        END IF;

        IF v_successor_state IS NOT NULL THEN
            UPDATE jobqueue_job FORCE INDEX (jobqueue_job_unique)
            SET key_state = {KEY_OWNER},
                state_or_worker = v_successor_state,
                available_at = v_available_at,
                due = IF(v_successor_state = {STATE_DELAYED}, available_at, NULL),
                block_key = IF(v_successor_state = {STATE_BLOCKED}, CONCAT(group_name, X'00'), X'')
            WHERE queue = v_queue
                AND unique_key = v_key
                AND key_state = {KEY_SUCCESSOR};
        END IF;
    END; END IF;

    -- 5. Write the journal entries. These inserts lock no row that another transaction needs.
    IF v_admission <> 0 OR v_journaled THEN
        INSERT INTO jobqueue_journal
        SET queue = v_queue,
            kind = {JOURNAL_CHANGE},
            group_name = v_group,
            old_admission = v_admission,
            event = IF(v_journaled, {JOB_EVENT_DONE}, 0),
            job_id = v_id,
            header = v_header,
            data = IF(v_journaled, p_result, NULL);
    END IF;
    IF v_successor_state = {STATE_BLOCKED} THEN
        INSERT INTO jobqueue_journal
        SET queue = v_queue,
            kind = {JOURNAL_ARRIVAL},
            arrival_group = v_successor_group,
            job_count = 1;
    END IF;

    CALL jobqueue_end(v_own_transaction, TRUE);
END
