-- SPDX-License-Identifier: MIT
--
-- Completes a reserved job in the caller's transaction. Returns no result set. Fails with SQLSTATE
-- 45000 if the worker has lost the job. p_seq is the job's primary key, and p_nonce is the random
-- number that identifies its reservation.
--
-- An ordinary job needs only steps 1 to 3, which lock it and then keep or delete it. Steps 4 and 5
-- let other jobs proceed that were waiting for this one. They are part of this procedure because
-- they must commit or roll back with the completion.
--
-- ../schema.sql describes the columns, and ../queries/common.sql the names in braces.
CREATE PROCEDURE jobqueue_done(
    p_seq BIGINT,
    p_nonce BIGINT,
    -- How long the done job is retained; 0 deletes it.
    p_keep_ms BIGINT,
    p_result LONGBLOB,
    p_history_entry LONGBLOB,
    -- Whether a retained job loses its body and attachments (saved progress), because it is kept
    -- only to detect a repeated push of its id.
    p_drop_body BOOLEAN
)
SQL SECURITY INVOKER MODIFIES SQL DATA
BEGIN
    DECLARE v_now BIGINT DEFAULT {now};
    -- The shared fragment delete_attachments, in step 3, expects the primary key under this name.
    DECLARE v_seq BIGINT DEFAULT p_seq;
    DECLARE v_own_transaction, v_has_successor, v_has_attachments, v_journaled BOOLEAN;
    DECLARE v_queue, v_key VARBINARY(1024);
    DECLARE v_id, v_group, v_successor_group VARBINARY({LANE_MAX});
    DECLARE v_admission, v_successor_state, v_successor_rank INT;
    DECLARE v_successor_time BIGINT;
    DECLARE v_history, v_header LONGBLOB;
    DECLARE v_entries INT DEFAULT 0;
    DECLARE v_offset, v_second_entry BIGINT DEFAULT 1;

    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
        CALL jobqueue_end(v_own_transaction, FALSE);
        RESIGNAL;
    END;

    -- Set a savepoint, or start a transaction if the caller has none.
    CALL jobqueue_begin(v_own_transaction);

    -- 1. Lock the job. While a job is reserved, state_or_worker is its worker's number instead of a
    -- state. If the reservation no longer exists, the variables stay NULL.
    SELECT has_successor, queue, unique_key, history, group_name, admission, journaled,
        IF(journaled, id, NULL), IF(journaled, header, NULL), has_attachments
    INTO v_has_successor, v_queue, v_key, v_history, v_group, v_admission, v_journaled, v_id,
        v_header, v_has_attachments
    FROM jobqueue_job
    WHERE seq = p_seq AND nonce = p_nonce AND state_or_worker >= {FIRST_WORKER}
    FOR UPDATE;
    IF v_queue IS NULL THEN
        SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'jobqueue: the lease of the job is lost';
    END IF;

    -- 2. Append to the history, and drop its oldest entry if it is full. Each entry starts with
    -- its length in four bytes. The loop counts the entries and finds the offset of the second.
    IF p_keep_ms > 0 AND p_history_entry IS NOT NULL THEN
        WHILE v_offset <= LENGTH(v_history) DO
            SET v_offset = v_offset + 4 + CONV(HEX(SUBSTRING(v_history, v_offset, 4)), 16, 10),
                v_entries = v_entries + 1,
                v_second_entry = IF(v_entries = 1, v_offset, v_second_entry);
        END WHILE;
        SET v_history = CONCAT(
            SUBSTRING(IFNULL(v_history, ''), IF(v_entries >= {HISTORY_MAX}, v_second_entry, 1)),
            UNHEX(LPAD(HEX(LENGTH(p_history_entry)), 8, '0')),
            p_history_entry);
    END IF;

    -- 3. Keep the job as done until the time `due`, or delete it. Either way, it gives up its
    -- reservation (nonce), its unique key (key_state) and its share of any limits (admission).
    IF v_has_attachments AND (p_keep_ms <= 0 OR p_drop_body) THEN
        {delete_attachments};
        SET v_has_attachments = FALSE;
    END IF;
    IF p_keep_ms > 0 THEN
        UPDATE jobqueue_job
        SET state_or_worker = {STATE_DONE}, key_state = NULL, rescued = 0, cancel = 0, nonce = 0,
            due = v_now + p_keep_ms, due_state = {STATE_DONE}, result = IFNULL(p_result, result),
            admission = 0, history = v_history, body = IF(p_drop_body, '', body),
            has_attachments = v_has_attachments, category = {CATEGORY_OTHER}
        WHERE seq = p_seq;
    ELSE
        DELETE FROM jobqueue_job WHERE seq = p_seq;
    END IF;

    -- 4. Pass the unique key on. A push cannot replace a job that is running, so it stores the new
    -- job as a "successor" that waits for the key. The successor now becomes delayed or ready. If
    -- it is due and has a group, such as a customer, it is "blocked" until the group's limits let
    -- it run. Blocked jobs are sorted by block_key (the group), `rank` (the priority) and time.
    IF v_has_successor THEN
        SELECT group_name, `rank`, available_at,
            CASE WHEN available_at > v_now THEN {STATE_DELAYED}
                 WHEN group_name IS NULL THEN {STATE_READY} ELSE {STATE_BLOCKED} END
        INTO v_successor_group, v_successor_rank, v_successor_time, v_successor_state
        FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
        WHERE queue = v_queue AND unique_key = v_key AND key_state = {KEY_SUCCESSOR}
        FOR UPDATE;
    END IF;

    -- If a job of the group was blocked at 10:05 and the clock was then set back to 10:00, the
    -- successor also gets the time 10:05, so that it does not overtake that job. This is skipped
    -- under SERIALIZABLE, where the read would block other pushes. MariaDB executes only the first
    -- versioned comment, and MySQL only the second.
    IF v_successor_state = {STATE_BLOCKED} AND
        /*M!100600 @@tx_isolation */ /*!80000 @@transaction_isolation */ <> 'SERIALIZABLE'
    THEN
        SELECT IFNULL(MAX(available_at), v_successor_time) INTO v_successor_time
        FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
        WHERE state_or_worker = {STATE_BLOCKED} AND queue = v_queue
            AND block_key = CONCAT(v_successor_group, X'00') AND `rank` = v_successor_rank
            AND available_at > v_now;
    END IF;
    IF v_successor_state IS NOT NULL THEN
        UPDATE jobqueue_job FORCE INDEX (jobqueue_job_unique)
        SET key_state = {KEY_OWNER}, state_or_worker = v_successor_state,
            available_at = v_successor_time,
            due = IF(v_successor_state = {STATE_DELAYED}, available_at, NULL),
            block_key = IF(v_successor_state = {STATE_BLOCKED}, CONCAT(group_name, X'00'), X'')
        WHERE queue = v_queue AND unique_key = v_key AND key_state = {KEY_SUCCESSOR};
    END IF;

    -- 5. Write to the journal, the event log from which workers apply limits and advance batches
    -- and chains. These inserts lock no row that another transaction needs.
    --
    -- Report the job's end if it counted against a limit (v_admission), or if a batch or chain
    -- waits for its result (v_journaled).
    IF v_admission <> 0 OR v_journaled THEN
        INSERT INTO jobqueue_journal
        SET queue = v_queue, kind = {JOURNAL_CHANGE}, group_name = v_group,
            old_admission = v_admission, event = IF(v_journaled, {JOB_EVENT_DONE}, 0),
            job_id = v_id, header = v_header, data = IF(v_journaled, p_result, NULL);
    END IF;
    -- Report that the successor has begun to wait for its group's limits.
    IF v_successor_state = {STATE_BLOCKED} THEN
        INSERT INTO jobqueue_journal
        SET queue = v_queue, kind = {JOURNAL_ARRIVAL}, arrival_group = v_successor_group,
            job_count = 1;
    END IF;

    CALL jobqueue_end(v_own_transaction, TRUE);
END
