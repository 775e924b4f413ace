-- SPDX-License-Identifier: MIT
--
-- One compound statement that settles a worker's finished jobs (stores their outcomes), reserves
-- its next jobs and commits, all in one round trip (fast_path.c). It needs MariaDB, and leaves
-- unusual cases to the separate statements of settle.sql and reserve.sql.
--
-- Read fast_exchange, at the end of the file, first. The fragments before it are its parts, and use
-- its local variables (v_*).
--
-- A job's column state_or_worker holds its STATE_*, or the key of the worker that has reserved it.
-- `seq` is its primary key, and `nonce` a random number that identifies the reservation.
--
-- {x} inserts a constant or a fragment of this file, an included file or common.sql, which explains
-- the notation.

-- include: listed_queues.sql
-- include: status.sql
-- include: reserve.sql

-- The fast path commits only if its result is FAST_PATH_OK. MISMATCH means that a settlement
-- could not be applied, and DECLINED that the case needs separate statements.
-- constant: FAST_PATH_OK = 0
-- constant: FAST_PATH_MISMATCH = 1
-- constant: FAST_PATH_DECLINED = 2

-- fragment: status_variables
-- Receive status_columns and any_ready, in that order.
v_now, v_worker, v_lease_valid, v_any_rescued, v_next_delayed, v_next_done_expiry,
v_next_dead_expiry, v_next_lease_expiry, v_control_version, v_any_ready

-- fragment: can_settle
-- The job is reserved by this worker, and no other job waits for its unique key. Workers' keys
-- start at FIRST_WORKER, so the last test fails if this worker has no record (v_worker = 0).
has_successor = 0 AND state_or_worker = v_worker AND state_or_worker >= {FIRST_WORKER}

-- fragment: settle_each
-- A part of fast_exchange, below. It applies the settlements one by one, and decrements v_unsettled
-- for each job that it finds. ELT(i, :list) is the i-th element of a list. For each settlement:
--
-- 1. Lock and read the job. v_queue is NULL if the job is gone or cannot be settled here.
-- 2. For OP_STARTED, note the start in `admission`, the flags that say how the job counts against
--    limits (0: not at all). Any other settlement is a completion, which deletes the job.
-- 3. Add an event to the journal, from which workers apply limits and advance batches, if
--    `admission` has changed or a member of a batch or chain has completed (v_reports_end).
BEGIN
    DECLARE v_index, v_admission, v_new_admission, v_reports_end, v_has_attachments INT DEFAULT 0;
    DECLARE v_seq, v_nonce BIGINT;
    DECLARE v_queue, v_id, v_group VARBINARY({LANE_MAX});
    DECLARE v_header LONGBLOB;
    DECLARE CONTINUE HANDLER FOR NOT FOUND SET v_queue = NULL;

    WHILE v_index < :count DO
        SET v_index = v_index + 1, v_seq = ELT(v_index, :seqs), v_nonce = ELT(v_index, :nonces);
        SELECT {journal_columns}, has_attachments
        INTO v_queue, v_id, v_group, v_admission, v_reports_end, v_header, v_has_attachments
        FROM jobqueue_job FORCE INDEX (PRIMARY)
        WHERE seq = v_seq AND nonce = v_nonce AND {can_settle} FOR UPDATE;
        IF v_queue IS NOT NULL THEN
            SET v_unsettled = v_unsettled - 1;
            IF ELT(v_index, :ops) = {OP_STARTED} THEN
                SET v_new_admission = IF(v_admission, v_admission | {ADMISSION_STARTED}, 0),
                    v_reports_end = 0;
                UPDATE jobqueue_job SET admission = v_new_admission WHERE seq = v_seq;
            ELSE
                SET v_new_admission = 0;
                DELETE FROM jobqueue_job WHERE seq = v_seq;
                IF v_has_attachments THEN
                    DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY) WHERE job = v_seq;
                END IF;
            END IF;
            IF v_reports_end OR v_new_admission <> v_admission THEN
                INSERT INTO jobqueue_journal
                SET queue = v_queue, kind = {JOURNAL_CHANGE}, group_name = v_group,
                    old_admission = v_admission, new_admission = v_new_admission,
                    event = IF(v_reports_end, {JOB_EVENT_DONE}, 0),
                    job_id = IF(v_reports_end, v_id, NULL),
                    header = IF(v_reports_end, v_header, NULL),
                    data = IF(v_reports_end, ELT(v_index, :results), NULL);
            END IF;
        END IF;
    END WHILE;
END;

-- name: fast_exchange
-- Settles :count jobs, and reserves up to :max_jobs from :queues, in one round trip. Returns one
-- result set of reserved jobs per queue, and then FAST_PATH_* with the status.
--
-- - :seqs, :nonces, :ops and :results are lists with an element for each settlement.
-- - :all_plain is true if :count > 0 and all are completions that need no journal entry.
-- - :max_bytes ends the reserving once the bodies have reached that size.
-- - :running lists the jobs that the worker has started. NULL keeps the stored list.
-- - :queue_list, unless NULL, asks for a status row for the coordinator of each listed queue.
--
-- The session variables @jobqueue_seqs (such as ",17,18") and @jobqueue_bytes collect the primary
-- keys and the total size of the jobs to reserve.
-- params: server_start, worker_id, queues, queue_indexes, max_jobs, max_bytes, nonce_base, running
-- params: queue_list, seqs, nonces, count, all_plain, ops, results
BEGIN NOT ATOMIC
    DECLARE {status_variables} BIGINT;
    DECLARE v_result, v_in_transaction, v_wanted, v_unsettled INT DEFAULT 0;

    -- 1. Read the status.
    SELECT {status_columns}, {any_ready} INTO {status_variables} FROM {this_worker};
    SET v_wanted = :max_jobs, @jobqueue_seqs = '', @jobqueue_bytes = 0;

    -- Only the separate statements report a read-only server, reserve rescued jobs, or restart an
    -- expired lease.
    IF v_control_version = {CONTROL_READ_ONLY}
        OR v_wanted > 0 AND (v_any_rescued OR v_lease_valid = 0) THEN
        SET v_result = {FAST_PATH_DECLINED};
    ELSEIF :count > 0 OR :running IS NOT NULL OR (v_wanted > 0 AND v_any_ready) THEN
        START TRANSACTION;
        SET v_in_transaction = 1;

        -- 2. Record which jobs the worker has started.
        IF :running IS NOT NULL THEN
            UPDATE jobqueue_worker SET running = :running WHERE worker = v_worker AND rescued = 0;
            IF ROW_COUNT() <> 1 THEN SET v_result = {FAST_PATH_DECLINED}; END IF;
        END IF;

        -- 3. Settle the finished jobs, with one DELETE if possible.
        SET v_unsettled = :count;
        IF :all_plain THEN
            DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY)
            WHERE seq IN (:seqs) AND nonce IN (:nonces) AND has_attachments = 0 AND {can_settle};
            SET v_unsettled = v_unsettled - ROW_COUNT();
        END IF;
        IF v_unsettled > 0 THEN {settle_each}; END IF;
        IF v_unsettled > 0 THEN SET v_result = {FAST_PATH_MISMATCH}; END IF;

        -- 4. Reserve jobs. The section in brackets is repeated for each queue. Inside it, :queues
        -- is that one queue, and :queue_indexes is its position in the list.
        IF v_result = {FAST_PATH_OK} AND v_any_ready THEN
            [IF v_wanted > 0 THEN
                -- This SELECT sends the jobs to the client. It must also remember them for the
                -- UPDATE below, because repeating the query could select different jobs.
                --
                -- The IF column does that. It is 0 once :max_bytes is used up. Otherwise it is 1,
                -- appends the job to @jobqueue_seqs, and adds its size to @jobqueue_bytes. The
                -- tests `> 0` and `>= 0` are always true, and only wrap those assignments.
                --
                -- The lock timeout may be 0 for step 3. With 0, MariaDB would fail the commit if
                -- SKIP LOCKED has skipped a row.
                SET STATEMENT innodb_lock_wait_timeout = 1 FOR
                SELECT {job_columns(@jobqueue_bytes < :max_bytes)},
                    IF(@jobqueue_bytes >= :max_bytes, 0,
                        LENGTH(@jobqueue_seqs := CONCAT(@jobqueue_seqs, ',', seq)) > 0 AND
                        (@jobqueue_bytes := @jobqueue_bytes + IFNULL(OCTET_LENGTH(body), 0)) >= 0),
                    :queue_indexes
                FROM {first_jobs_locked({STATE_READY}, :queues, v_wanted)};
                SET v_wanted = IF(@jobqueue_bytes < :max_bytes, v_wanted - FOUND_ROWS(), 0);
            END IF;]
            IF @jobqueue_seqs <> '' THEN
                UPDATE JSON_TABLE(CONCAT('[', SUBSTRING(@jobqueue_seqs, 2), ']'),
                    '$[*]' COLUMNS (seq BIGINT PATH '$')) chosen
                STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = chosen.seq
                SET j.state_or_worker = v_worker, j.nonce = :nonce_base + j.seq,
                    {increment(j.fence)}, {increment(j.deliveries)};
            END IF;
        END IF;
    END IF;

    -- 5. Return the status, and end the transaction.
    IF :queue_list IS NULL THEN
        SELECT v_result, {status_variables};
    ELSE
        SELECT v_result, {status_variables}, {coordinator_columns} FROM {coordinators};
    END IF;
    IF v_in_transaction AND v_result = {FAST_PATH_OK} THEN COMMIT;
    ELSEIF v_in_transaction THEN ROLLBACK;
    END IF;
END;
