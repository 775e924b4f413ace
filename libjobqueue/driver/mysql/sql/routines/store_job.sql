-- SPDX-License-Identifier: MIT
--
-- Pushes a job in the caller's transaction. Applications use the wrappers in push_function.sql and
-- push_procedure.sql, which make the push atomic. Because a function calls this procedure, it must
-- neither control transactions nor return a result set.
--
-- An ordinary push checks that the id is free and that the queue has room, and inserts a row. The
-- rest of the code is for two cases:
--
-- - A reused id (steps 1, 4 and 5). The job "invoice-7" has finished, and is kept until 10:00. A
--   push of that id at 09:59 is a duplicate. At 10:01 the old job has expired, and the push
--   overwrites its row if maintenance has not deleted it yet.
-- - A job in a group (steps 3 and 6), which is stored as blocked.
CREATE PROCEDURE jobqueue_store_job(
    p_id VARBINARY(128),
    p_queue VARBINARY(129),
    p_name VARBINARY(255),
    p_version INT,
    p_rank INT,
    p_delay_ms BIGINT,
    -- An absolute time that overrides p_delay_ms, or 0.
    p_at BIGINT,
    p_group VARBINARY(128),
    p_journaled BOOLEAN,
    p_tracked BOOLEAN,
    p_dedup_ms BIGINT,
    p_header LONGBLOB,
    p_body LONGBLOB,
    -- Whether to leave the push to a worker, as is done for a job with a unique key. p_body then
    -- describes the whole job, and is only stored in the journal.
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
    DECLARE v_block_key VARBINARY(129)
        DEFAULT IF(v_state = {STATE_BLOCKED}, CONCAT(p_group, X'00'), X'');
    DECLARE v_capacity, v_remaining BIGINT;

    -- The old job that has the same id. v_seq is its primary key, or NULL if there is none.
    DECLARE v_seq, v_old_keep_until BIGINT;
    DECLARE v_old_has_expired, v_old_has_attachments, v_old_is_dead_and_journaled BOOLEAN;
    DECLARE v_old_queue, v_old_group VARBINARY({LANE_MAX});
    DECLARE v_old_header LONGBLOB;

    -- Under REPEATABLE READ, a plain SELECT sees the snapshot of the caller's transaction. Step 1
    -- then misses a job that was pushed since, and only the INSERT detects the duplicate.
    DECLARE duplicate_key CONDITION FOR 1062;
    DECLARE EXIT HANDLER FOR duplicate_key SET p_result = 'duplicate';
    -- A SELECT INTO that finds no row leaves its variables as they are.
    DECLARE CONTINUE HANDLER FOR NOT FOUND BEGIN END;

    SET p_result = 'stored';
    IF p_deferred THEN
        INSERT INTO jobqueue_journal
        SET queue = p_queue,
            kind = {JOURNAL_MESSAGE},
            job_id = p_id,
            -- For a message, this is the time at which it was written.
            mark = v_now,
            data = p_body;
        LEAVE store;
    END IF;

    -- 1. Refuse the job if another has its id, unless that one has finished and has expired. A done
    -- job expires at `due`, and a dead one at keep_until.
    SELECT seq, keep_until, IF(state_or_worker = {STATE_DONE}, due, keep_until) <= v_now
    INTO v_seq, v_old_keep_until, v_old_has_expired
    FROM jobqueue_job
    WHERE id = p_id;

    -- Step 4 overwrites an expired job, so lock it. Read it again too, because it may have been
    -- retried or deleted since the caller's snapshot.
    IF v_old_has_expired THEN BEGIN
        DECLARE v_snapshot_seq BIGINT DEFAULT v_seq;

        -- Locking a dead job's row in jobqueue_expiry keeps maintenance from trying to delete it.
        IF v_old_keep_until IS NOT NULL THEN
            SELECT keep_until INTO v_old_keep_until
            FROM jobqueue_expiry
            WHERE keep_until = v_old_keep_until
                AND seq = v_snapshot_seq
            FOR UPDATE;
        END IF;

        SET v_seq = NULL;
        SELECT seq, queue, group_name, header, has_attachments,
            IF(state_or_worker = {STATE_DONE}, due, keep_until) <= v_now,
            state_or_worker = {STATE_DEAD} AND journaled
        INTO v_seq, v_old_queue, v_old_group, v_old_header, v_old_has_attachments,
            v_old_has_expired,
            v_old_is_dead_and_journaled
        FROM jobqueue_job
        WHERE seq = v_snapshot_seq
        FOR UPDATE;
    END; END IF;

    IF v_seq IS NOT NULL AND v_old_has_expired IS NOT TRUE THEN
        SET p_result = 'duplicate';
        LEAVE store;
    END IF;

    -- 2. Refuse the job if the queue is full. Counting is slow, so an estimate comes first: if 100
    -- places remained at the last count and 30 jobs were added since, at least 70 remain.
    SELECT capacity, remaining INTO v_capacity, v_remaining
    FROM jobqueue_capacity WHERE queue = p_queue;
    IF v_capacity > 0 THEN
        SELECT v_remaining - IFNULL(SUM(added), 0) INTO v_remaining
        FROM jobqueue_size_delta WHERE queue = p_queue;
        IF v_remaining <= 0 THEN
            -- Jobs may have finished meanwhile, so count those that are not done. Cancelled jobs
            -- are among the dead ones, but occupy no capacity, and are added back.
            SELECT v_capacity - COUNT(*) + (
                SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
                WHERE queue = p_queue
                    AND category = {CATEGORY_CANCELLED}
            ) INTO v_remaining
            FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
            WHERE queue = p_queue
                AND (state_or_worker >= {FIRST_WORKER}
                    OR state_or_worker IN ({STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED},
                        {STATE_DEAD}, {STATE_SUCCESSOR}, {STATE_BLOCKED}));
        END IF;
        -- A journaled job belongs to a batch or chain, whose creator has checked the capacity.
        IF v_remaining <= 0 AND NOT p_journaled THEN
            SET p_result = 'full';
            LEAVE store;
        END IF;
    END IF;

    -- 3. Keep the group in order. If one of its jobs was blocked at 10:05 and the clock was then
    -- set back to 10:00, this job also gets the time 10:05, so that it does not overtake that job.
    IF v_state = {STATE_BLOCKED}
        -- Skipped under SERIALIZABLE, where the read would block other pushes.
        AND {reads_without_locks}
    THEN
        SELECT IFNULL(MAX(available_at), v_available_at) INTO v_available_at
        FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
        WHERE state_or_worker = {STATE_BLOCKED}
            AND queue = p_queue
            AND block_key = v_block_key
            AND `rank` = p_rank
            AND available_at > v_now;
    END IF;

    -- 4. Insert the job, or overwrite the expired one. Deleting that job and inserting the same id
    -- would take gap locks, which block other pushes.
    IF v_seq IS NULL THEN
        INSERT INTO jobqueue_job
        SET id = p_id,
            queue = p_queue,
            name = p_name,
            version = p_version,
            `rank` = p_rank,
            state_or_worker = v_state,
            due = v_due,
            enqueued_at = v_now,
            available_at = v_available_at,
            deadline_base = v_now,
            journaled = p_journaled,
            tracked = p_tracked,
            dedup_ms = p_dedup_ms,
            group_name = p_group,
            block_key = v_block_key,
            header = p_header,
            body = p_body;
    ELSE
        IF v_old_has_attachments THEN
            {delete_attachments};
        END IF;
        UPDATE jobqueue_job
        SET queue = p_queue,
            name = p_name,
            version = p_version,
            `rank` = p_rank,
            state_or_worker = v_state,
            due = v_due,
            enqueued_at = v_now,
            available_at = v_available_at,
            deadline_base = v_now,
            journaled = p_journaled,
            tracked = p_tracked,
            dedup_ms = p_dedup_ms,
            group_name = p_group,
            block_key = v_block_key,
            header = p_header,
            body = p_body,
            -- The rest are the defaults that an INSERT would give.
            unique_key = NULL,
            key_state = NULL,
            has_successor = 0,
            has_attachments = 0,
            deliveries = 0,
            failures = 0,
            crashes = 0,
            releases = 0,
            stalls = 0,
            snoozes = 0,
            snoozed_since = 0,
            snoozed_for = 0,
            due_since = 0,
            rescued = 0,
            cancel = 0,
            result = NULL,
            suspensions = 0,
            awaited = NULL,
            fence = 0,
            nonce = 0,
            reason = 0,
            died_at = 0,
            keep_until = NULL,
            error = NULL,
            history = NULL,
            due_state = {STATE_DELAYED},
            category = {CATEGORY_OTHER}
        WHERE seq = v_seq;
    END IF;
    IF v_capacity > 0 THEN
        INSERT INTO jobqueue_size_delta (queue, added) VALUES (p_queue, 1);
    END IF;

    -- 5. Tell the batch or chain of an overwritten dead job that the job is gone.
    IF v_old_is_dead_and_journaled THEN
        INSERT INTO jobqueue_journal
        SET queue = v_old_queue,
            kind = {JOURNAL_CHANGE},
            group_name = v_old_group,
            event = {JOB_EVENT_DEAD_DELETED},
            job_id = p_id,
            header = v_old_header;
    END IF;

    -- 6. Tell the group's limits that the new job waits for them.
    IF v_state = {STATE_BLOCKED} THEN
        INSERT INTO jobqueue_journal
        SET queue = p_queue,
            kind = {JOURNAL_ARRIVAL},
            arrival_group = p_group,
            job_count = 1;
    END IF;
END
