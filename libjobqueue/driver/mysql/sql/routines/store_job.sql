-- SPDX-License-Identifier: MIT
--
-- Pushes a job in the caller's transaction. Applications use the wrappers in push_function.sql and
-- push_procedure.sql, which make the push atomic. Because a function calls this procedure, it must
-- neither control transactions nor return a result set.
--
-- The steps are:
--   1. Refuse the job if its id is in use.
--   2. Refuse it if the queue is full.
--   3. Keep it from overtaking the other jobs of its group.
--   4. Write its row.
--   5. Report it in jobqueue_journal if necessary. That table holds events for the coordinator, the
--      code in the workers that applies limits and advances batches and chains.
--
-- A deferred push skips all steps. It only leaves a message in the journal, from which the
-- coordinator pushes the job after the commit. Unique keys are checked then, and never here.
CREATE PROCEDURE jobqueue_store_job(
    p_id VARBINARY(128),
    p_queue VARBINARY(129),
    p_name VARBINARY(255),
    p_version INT,
    -- The priority, encoded as in jobqueue_job.
    p_rank INT,
    p_delay_ms BIGINT,
    -- An absolute time that overrides p_delay_ms, or 0.
    p_at BIGINT,
    -- The job's group or NULL. A job in a group is blocked until the group's limits let it run.
    p_group VARBINARY(128),
    -- Whether the end of the job is reported in the coordinator's journal.
    p_journaled BOOLEAN,
    -- Whether the job's result is kept, and for how long its id stays in use after it has ended.
    p_tracked BOOLEAN,
    p_dedup_ms BIGINT,
    p_header LONGBLOB,
    p_body LONGBLOB,
    -- Whether p_body is the message of a deferred push, which only goes into the journal.
    p_deferred BOOLEAN,
    -- 'stored', 'duplicate' if a job has the id, or 'full' if the queue has reached its capacity.
    OUT p_result VARBINARY(16)
)
SQL SECURITY INVOKER MODIFIES SQL DATA
store: BEGIN
    DECLARE v_now BIGINT DEFAULT {now};
    DECLARE v_available_at BIGINT DEFAULT GREATEST(v_now, IF(p_at > 0, p_at, v_now + p_delay_ms));
    DECLARE v_state BIGINT DEFAULT CASE
        WHEN v_available_at > v_now THEN {STATE_DELAYED}
        WHEN p_group IS NULL THEN {STATE_READY}
        ELSE {STATE_BLOCKED} END;
    DECLARE v_due BIGINT DEFAULT IF(v_state = {STATE_DELAYED}, v_available_at, NULL);
    -- Sorts blocked jobs by group. Jobs that go ahead of their group lack the zero byte.
    DECLARE v_block_key VARBINARY(129)
        DEFAULT IF(v_state = {STATE_BLOCKED}, CONCAT(p_group, X'00'), X'');
    -- The existing job that has the same id. v_seq is its primary key, or NULL if there is none.
    DECLARE v_seq, v_snapshot_seq, v_old_keep_until, v_old_expires_at BIGINT;
    -- v_old_needs_entry: it is a dead job of a batch or chain, so its removal must be journaled.
    DECLARE v_old_needs_entry, v_old_has_attachments BOOLEAN;
    DECLARE v_old_queue, v_old_group VARBINARY({LANE_MAX});
    DECLARE v_old_header LONGBLOB;
    DECLARE v_capacity, v_remaining BIGINT;

    -- The caller's snapshot may be too old to show a job with the id.
    DECLARE duplicate_key CONDITION FOR 1062;
    DECLARE EXIT HANDLER FOR duplicate_key SET p_result = 'duplicate';
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;

    SET p_result = 'stored';
    IF p_deferred THEN
        INSERT INTO jobqueue_journal
        SET queue = p_queue, kind = {JOURNAL_MESSAGE}, job_id = p_id, mark = v_now, data = p_body;
        LEAVE store;
    END IF;

    -- 1. Look for a job with the id. The id may be used again if that job has expired. A done job
    -- expires at `due`, and a dead one at keep_until. For unfinished jobs, the expiry time is NULL.
    SELECT seq, keep_until, IF(state_or_worker = {STATE_DONE}, due, keep_until)
    INTO v_seq, v_old_keep_until, v_old_expires_at
    FROM jobqueue_job WHERE id = p_id;
    IF v_old_expires_at <= v_now THEN
        -- That read came from the snapshot. Read the row again with a lock, which leaves v_seq NULL
        -- if the job has been deleted since.
        SET v_snapshot_seq = v_seq, v_seq = NULL;
        -- Locking a dead job's row in jobqueue_expiry keeps maintenance from trying to delete it.
        IF v_old_keep_until IS NOT NULL THEN
            SELECT keep_until INTO v_old_keep_until
            FROM jobqueue_expiry WHERE keep_until = v_old_keep_until AND seq = v_snapshot_seq
            FOR UPDATE;
        END IF;
        SELECT seq, IF(state_or_worker = {STATE_DONE}, due, keep_until),
            journaled AND state_or_worker = {STATE_DEAD}, has_attachments, queue, group_name, header
        INTO v_seq, v_old_expires_at, v_old_needs_entry, v_old_has_attachments, v_old_queue,
            v_old_group, v_old_header
        FROM jobqueue_job WHERE seq = v_snapshot_seq
        FOR UPDATE;
    END IF;
    -- The job exists, and its expiry time is in the future or NULL.
    IF v_seq IS NOT NULL AND (v_old_expires_at <= v_now) IS NOT TRUE THEN
        SET p_result = 'duplicate';
        LEAVE store;
    END IF;

    -- 2. Counting a queue is slow. Its free space is therefore estimated as the value at the last
    -- count, minus the jobs pushed since. The jobs are counted only if the estimate says "full".
    SELECT capacity, remaining INTO v_capacity, v_remaining
    FROM jobqueue_capacity WHERE queue = p_queue;
    IF v_capacity > 0 THEN
        SELECT v_remaining - IFNULL(SUM(added), 0) INTO v_remaining
        FROM jobqueue_size_delta WHERE queue = p_queue;
        IF v_remaining <= 0 THEN
            -- Count the jobs in every state but done. For a reserved job, state_or_worker is the
            -- number of its worker. Cancelled jobs are stored as dead, but occupy no capacity.
            SELECT v_capacity - COUNT(*) + (
                SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
                WHERE queue = p_queue AND category = {CATEGORY_CANCELLED}
            ) INTO v_remaining
            FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
            WHERE queue = p_queue AND (state_or_worker >= {FIRST_WORKER} OR state_or_worker IN (
                {STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED}, {STATE_DEAD}, {STATE_SUCCESSOR},
                {STATE_BLOCKED}));
        END IF;
        -- A journaled job belongs to a batch or chain, whose creator has checked the capacity.
        IF v_remaining <= 0 AND NOT p_journaled THEN
            SET p_result = 'full';
            LEAVE store;
        END IF;
    END IF;

    -- 3. If the clock was set back, the group has blocked jobs with a time in the future. This job
    -- takes the latest such time so as not to overtake them. The step is skipped under
    -- SERIALIZABLE, where the read would block other pushes. MariaDB executes only the first
    -- versioned comment, and MySQL only the second.
    IF v_state = {STATE_BLOCKED} AND
        /*M!100600 @@tx_isolation */ /*!80000 @@transaction_isolation */ <> 'SERIALIZABLE'
    THEN
        SELECT IFNULL(MAX(available_at), v_available_at) INTO v_available_at
        FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
        WHERE state_or_worker = {STATE_BLOCKED} AND queue = p_queue AND block_key = v_block_key
            AND `rank` = p_rank AND available_at > v_now;
    END IF;

    -- 4. Insert the job, or overwrite the expired job and reset its other columns. Deleting that
    -- job and inserting the same id would take gap locks, which block other pushes.
    IF v_seq IS NULL THEN
        INSERT INTO jobqueue_job
        SET id = p_id, queue = p_queue, name = p_name, version = p_version, `rank` = p_rank,
            state_or_worker = v_state, due = v_due, enqueued_at = v_now,
            available_at = v_available_at, deadline_base = v_now, journaled = p_journaled,
            tracked = p_tracked, dedup_ms = p_dedup_ms,
            group_name = p_group, block_key = v_block_key, header = p_header, body = p_body;
    ELSE
        IF v_old_has_attachments THEN
            -- Deletes the saved steps and signals of the job v_seq (queries/common.sql).
            {delete_attachments};
        END IF;
        UPDATE jobqueue_job
        SET queue = p_queue, name = p_name, version = p_version, `rank` = p_rank,
            state_or_worker = v_state, due = v_due, enqueued_at = v_now,
            available_at = v_available_at, deadline_base = v_now, journaled = p_journaled,
            tracked = p_tracked, dedup_ms = p_dedup_ms,
            group_name = p_group, block_key = v_block_key, header = p_header, body = p_body,
            unique_key = NULL, key_state = NULL, has_successor = 0, has_attachments = 0,
            deliveries = 0, failures = 0, crashes = 0, releases = 0, stalls = 0, snoozes = 0,
            snoozed_since = 0, snoozed_for = 0, rescued = 0, cancel = 0, result = NULL,
            suspensions = 0, awaited = NULL, fence = 0, nonce = 0, reason = 0, died_at = 0,
            keep_until = NULL, error = NULL, history = NULL, due_state = {STATE_DELAYED},
            category = {CATEGORY_OTHER}
        WHERE seq = v_seq;
    END IF;
    IF v_capacity > 0 THEN
        INSERT INTO jobqueue_size_delta (queue, added) VALUES (p_queue, 1);
    END IF;

    -- 5. Report that the overwritten dead job is gone, and that the new job waits for its limits.
    IF v_old_needs_entry THEN
        INSERT INTO jobqueue_journal
        SET queue = v_old_queue, kind = {JOURNAL_CHANGE}, group_name = v_old_group,
            event = {JOB_EVENT_DEAD_DELETED}, job_id = p_id, header = v_old_header;
    END IF;
    IF v_state = {STATE_BLOCKED} THEN
        INSERT INTO jobqueue_journal
        SET queue = p_queue, kind = {JOURNAL_ARRIVAL}, arrival_group = p_group, job_count = 1;
    END IF;
END
