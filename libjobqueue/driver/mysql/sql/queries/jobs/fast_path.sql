-- SPDX-License-Identifier: MIT
--
-- The compound statement of the fast path, fast_exchange, and its parts. It needs MariaDB.
-- include: jobs/status.sql
-- include: jobs/reserve.sql

-- ---- settling -----------------------------------------------------------------------------------

-- Suppose that the jobs A, B and C have completed, and that none needs a journal entry. Such jobs
-- are "plain", so the statement tries delete_plain_jobs before settle_one_by_one:
--
--     A  is deleted by delete_plain_jobs, as most jobs are
--     B  has attachments, so it is left for settle_one_by_one
--     C  now belongs to another worker, so it fails can_settle in both
--
-- Because C remains unsettled, the statement rolls back, and the driver uses settle.sql instead.

-- fragment: can_settle(worker)
has_successor = 0 -- its unique key would have to be passed on
AND state_or_worker = {worker}
AND state_or_worker >= {FIRST_WORKER} -- a worker without a record has 0, which is also STATE_READY

-- fragment: delete_plain_jobs(worker)
-- The lists need not be paired: a job that was reserved again has a new random nonce.
DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND nonce IN (:nonces)
    AND has_attachments = 0
    AND {can_settle({worker})}

-- fragment: settle_one_by_one(worker, unsettled)
-- Decrements the variable `unsettled` for each job that it settles.
BEGIN
    DECLARE v_index, v_admission, v_new_admission, v_reports_end, v_has_attachments INT DEFAULT 0;
    DECLARE v_seq, v_nonce BIGINT;
    DECLARE v_queue, v_id, v_group VARBINARY({LANE_MAX});
    DECLARE v_header LONGBLOB;
    DECLARE CONTINUE HANDLER FOR NOT FOUND SET v_queue = NULL;

    WHILE v_index < :settle_count DO
        -- 1. Lock and read the next job. ELT(i, :list) is the i-th element of a list.
        SET v_index = v_index + 1,
            v_seq = ELT(v_index, :seqs),
            v_nonce = ELT(v_index, :nonces);
        SELECT queue, id, group_name, admission,
            journaled, IF(journaled, header, NULL), has_attachments
        INTO v_queue, v_id, v_group, v_admission,
            v_reports_end, v_header, v_has_attachments
        FROM jobqueue_job FORCE INDEX (PRIMARY)
        WHERE seq = v_seq
            AND nonce = v_nonce
            AND {can_settle({worker})}
        FOR UPDATE;

        IF v_queue IS NOT NULL THEN -- the job was found
            SET {unsettled} = {unsettled} - 1;

            -- 2. Flag a started job, or delete a completed one.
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

            -- 3. Write the journal entry.
            IF v_reports_end OR v_new_admission <> v_admission THEN
                INSERT INTO jobqueue_journal
                SET queue = v_queue,
                    kind = {JOURNAL_CHANGE},
                    group_name = v_group,
                    old_admission = v_admission,
                    new_admission = v_new_admission,
                    event = IF(v_reports_end, {JOB_EVENT_DONE}, 0),
                    job_id = IF(v_reports_end, v_id, NULL),
                    header = IF(v_reports_end, v_header, NULL),
                    data = IF(v_reports_end, ELT(v_index, :results), NULL);
            END IF;
        END IF;
    END WHILE;
END

-- ---- reserving ----------------------------------------------------------------------------------

-- For each queue, a SELECT locks jobs and sends them to the client. One UPDATE then assigns them
-- all to the worker.
--
-- The UPDATE cannot repeat the SELECT, which could find different jobs. The SELECT therefore notes
-- the primary keys (seq) of the jobs that it chooses, and the total size of their bodies, in two
-- session variables. With a :max_bytes of 1000:
--
--     seq  body size  chosen  @jobqueue_seqs  @jobqueue_bytes
--     17   600        yes     ",17"           600
--     18   600        yes     ",17,18"        1200
--     19   600        no      ",17,18"        1200

-- fragment: set_no_jobs_chosen
@jobqueue_seqs = '',
@jobqueue_bytes = 0

-- fragment: has_chosen_jobs
@jobqueue_seqs <> ''

-- fragment: is_below_max_bytes
@jobqueue_bytes < :max_bytes

-- fragment: choose_this_job
-- Adds the current row to both variables, and is always true. The comparisons only turn the two
-- assignments into one expression.
LENGTH(@jobqueue_seqs := CONCAT(@jobqueue_seqs, ',', seq)) > 0
AND (@jobqueue_bytes := @jobqueue_bytes + IFNULL(OCTET_LENGTH(body), 0)) >= 0

-- fragment: choose_and_send_jobs(queue, queue_index, limit)
-- The compound statement may run with a lock timeout of 0. MariaDB would then fail the commit if
-- SKIP LOCKED has skipped a row, so this SELECT has a timeout of its own.
SET STATEMENT innodb_lock_wait_timeout = 1 FOR
SELECT {job_columns_before_body},
    IF({is_below_max_bytes}, body, NULL),
    OCTET_LENGTH(body),
    IF({is_below_max_bytes}, {choose_this_job}, 0), -- whether the job is chosen
    {queue_index} -- tells the client which of its queues the job is from
-- As in reserve.sql, scan the index without locks, and then lock each job that is still ready.
FROM ({scan_queue({STATE_READY}, {queue})}) seen
STRAIGHT_JOIN jobqueue_job FORCE INDEX (PRIMARY)
    ON seq = seen_seq
    AND state_or_worker = {STATE_READY}
    AND queue = seen_queue
ORDER BY seen_rank, seen_at, seen_seq
LIMIT {limit}
FOR UPDATE SKIP LOCKED

-- fragment: reserve_chosen_jobs(worker)
UPDATE JSON_TABLE(
    CONCAT('[', SUBSTRING(@jobqueue_seqs, 2), ']'), -- ",17,18" becomes the array [17,18]
    '$[*]' COLUMNS (seq BIGINT PATH '$')
) chosen
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = chosen.seq
SET j.state_or_worker = {worker},
    j.nonce = :nonce_base + j.seq,
    j.fence = {plus_one(j.fence)},
    j.deliveries = {plus_one(j.deliveries)}

-- ---- the statement ------------------------------------------------------------------------------

-- The statement's result. Unless it is OK, nothing is changed, and the caller starts again with the
-- separate statements. DECLINED means an unusual case, such as an expired lease. MISMATCH means
-- that a job could not be settled, and also tells the caller to settle the jobs one by one.
-- constant: FAST_PATH_OK = 0
-- constant: FAST_PATH_MISMATCH = 1
-- constant: FAST_PATH_DECLINED = 2

-- fragment: status_variables
v_now,
v_worker,          -- the key of this worker's record, or 0 if it has none
v_lease_valid,
v_any_rescued,
v_next_delayed,    -- this and the next three are the times at which maintenance is due
v_next_done_expiry,
v_next_dead_expiry,
v_next_lease_expiry,
v_control_version,
v_any_ready        -- whether :queues have a ready job

-- name: fast_exchange
-- Returns one result set of reserved jobs per queue, and then FAST_PATH_* with the status.
--
--   server_start    when the database started; workers get one lease period from then to reconnect
--   queues          the names of the queues to reserve from, up to max_jobs and max_bytes in total
--   queue_indexes   their positions in the caller's list, which are returned with their jobs
--   nonce_base      a random number, from which each new reservation gets its id (nonce)
--   running         the jobs that the worker has started, or NULL to keep the stored list
--   queue_list      the queues for which step 5 reports whether limits, schedules or batches need
--                   work, or NULL
--   seqs, nonces    the primary key and the nonce of each of the settle_count jobs to settle
--   ops, results    whether each has completed or only started, and its return value
--   all_plain       whether all of them have completed and only need to be deleted
--
-- params: server_start, worker_id
-- params: queues, queue_indexes, max_jobs, max_bytes, nonce_base
-- params: running
-- params: queue_list
-- params: seqs, nonces, settle_count, all_plain, ops, results
BEGIN NOT ATOMIC
    DECLARE {status_variables} BIGINT;
    -- v_result starts as FAST_PATH_OK. The last two count the jobs still to reserve and to settle.
    DECLARE v_result, v_in_transaction, v_wanted, v_unsettled INT DEFAULT 0;

    -- 1. Read the status.
    SELECT {status_columns}, {any_ready} INTO {status_variables} FROM {this_worker};
    -- Step 4 lists its jobs in session variables, which still have the values of the last call.
    SET v_wanted = :max_jobs,
        {set_no_jobs_chosen};

    -- Only the separate statements report a read-only server, reserve rescued jobs, or restart an
    -- expired lease.
    IF v_control_version = {CONTROL_READ_ONLY}
        OR (v_wanted > 0 AND (v_any_rescued OR v_lease_valid = 0))
    THEN
        SET v_result = {FAST_PATH_DECLINED};
    ELSEIF :settle_count > 0
        OR :running IS NOT NULL
        OR (v_wanted > 0 AND v_any_ready)
    THEN
        START TRANSACTION;
        SET v_in_transaction = 1;

        -- 2. Record which jobs the worker has started, unless its jobs have been rescued.
        IF :running IS NOT NULL THEN
            UPDATE jobqueue_worker SET running = :running WHERE worker = v_worker AND rescued = 0;
            IF ROW_COUNT() <> 1 THEN
                SET v_result = {FAST_PATH_DECLINED};
            END IF;
        END IF;

        -- 3. Settle the jobs: with one DELETE if possible, and then any that are left.
        SET v_unsettled = :settle_count;
        IF :all_plain THEN
            {delete_plain_jobs(v_worker)};
            SET v_unsettled = v_unsettled - ROW_COUNT();
        END IF;
        IF v_unsettled > 0 THEN
            {settle_one_by_one(v_worker, v_unsettled)}; -- decrements v_unsettled for each job
        END IF;
        IF v_unsettled > 0 THEN
            SET v_result = {FAST_PATH_MISMATCH};
        END IF;

        -- 4. Reserve jobs. The section in [brackets] is repeated for each queue. If 10 jobs are
        -- wanted and "high" has 3, one SELECT locks those and sends them to the client. The next
        -- does so for 7 of "low". A single UPDATE then assigns all 10 to the worker.
        IF v_result = {FAST_PATH_OK} AND v_any_ready THEN
            [IF v_wanted > 0 THEN
                {choose_and_send_jobs(:queues, :queue_indexes, v_wanted)};
                SET v_wanted = IF({is_below_max_bytes}, v_wanted - FOUND_ROWS(), 0);
            END IF;]
            IF {has_chosen_jobs} THEN
                {reserve_chosen_jobs(v_worker)};
            END IF;
        END IF;
    END IF;

    -- 5. Return the status, and end the transaction.
    IF :queue_list IS NULL THEN
        SELECT v_result, {status_variables};
    ELSE
        SELECT v_result, {status_variables}, {coordinator_columns} FROM {coordinators};
    END IF;
    IF v_in_transaction AND v_result = {FAST_PATH_OK} THEN
        COMMIT;
    ELSEIF v_in_transaction THEN
        ROLLBACK;
    END IF;
END;
