-- SPDX-License-Identifier: MIT
--
-- The compound statement of the fast path, fast_exchange, and its parts. It needs MariaDB.

-- include: listed_queues.sql
-- include: status.sql
-- include: reserve.sql
-- include: fast_path_settle.sql
-- include: fast_path_reserve.sql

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
