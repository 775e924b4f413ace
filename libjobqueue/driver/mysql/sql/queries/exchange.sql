-- SPDX-License-Identifier: MIT
--
-- The queries with which a worker finds and reserves jobs. Most belong to the "exchange", the store
-- call that settles a worker's finished jobs (stores their outcomes) and reserves new ones. The
-- file has four sections:
--
-- 1. The store's status, which tells the worker what to do next (status.c).
-- 2. Finding the queues that have work (watch.c).
-- 3. Reserving with separate statements (reserve.c). Start here to see how a job is reserved.
-- 4. The fast path, which does a whole exchange in one statement (fast_path.c).
--
-- A job's column state_or_worker holds its STATE_*, or the key of the worker that has reserved it.
-- If that worker's lease expires, the job is "rescued": it becomes ready again, in STATE_RESCUED.
--
-- {x} inserts a constant or fragment of this file or common.sql, which explains the notation.

-- ---- the store's status -------------------------------------------------------------------------

-- fragment: any_ready
EXISTS (SELECT 1 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
        WHERE state_or_worker IN ({STATE_READY}, {STATE_RESCUED}) AND queue IN (:queues))

-- fragment: next_delayed_due
-- `due` is NULL for ready and reserved jobs, and `due >= 0` skips those in the index.
(SELECT MIN(due) FROM jobqueue_job FORCE INDEX (jobqueue_job_due)
 WHERE due_state = {STATE_DELAYED} AND due >= 0)

-- fragment: control_version
-- A counter of pauses, restarts and cancel requests, which a worker rereads when the counter
-- changes. A read-only server reports CONTROL_READ_ONLY instead.
IF({is_read_only}, {CONTROL_READ_ONLY},
    IFNULL((SELECT control_version FROM jobqueue_control WHERE id = 1), 0))

-- fragment: status_columns
-- The columns that jobq__mysql_read_status_rows() reads:
-- - the current time
-- - the key of this worker's record, or 0 if it has none
-- - whether its lease is valid
-- - whether any rescued job is waiting
-- - when the next delayed job is due
-- - when the retention of the next done job ends
-- - when the retention of the next dead job ends
-- - the earliest lease expiry of the other workers, ignoring expired workers that have no jobs
-- - the control version
{now}, IFNULL(me.worker, 0), IFNULL(me.lease_expires_at > {now}, 0),
EXISTS (SELECT 1 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
        WHERE state_or_worker = {STATE_RESCUED}),
{next_delayed_due},
(SELECT MIN(due) FROM jobqueue_job FORCE INDEX (jobqueue_job_due)
 WHERE due_state = {STATE_DONE} AND due >= 0),
(SELECT MIN(keep_until) FROM jobqueue_expiry),
(SELECT MIN({lease_expiry(w)}) FROM jobqueue_worker w
 WHERE w.id <> :worker_id AND (w.lease_expires_at > {now} OR {has_jobs(w)})),
{control_version}

-- fragment: this_worker
-- Always yields one row, in which `me` is NULL if the worker has no record.
(SELECT 1 AS one) single_row LEFT JOIN jobqueue_worker me ON me.id = :worker_id

-- fragment: listed_queues
-- One row for each queue in :queue_list. The list is a JSON array of hexadecimal names, so that one
-- prepared statement serves any number of queues.
JSON_TABLE(CONVERT(:queue_list USING utf8mb4),
    '$[*]' COLUMNS (number FOR ORDINALITY, hex_name VARCHAR(258) PATH '$')) listed

-- fragment: coordinators
-- The listed queues with the state of their "coordinator", the code that applies limits and
-- advances batches and chains. Its input is the "journal", a table of job events. One worker at a
-- time runs a "round" of it, under a lock that expires at `claimed_until`.
{listed_queues}
LEFT JOIN jobqueue_coordinator c FORCE INDEX (PRIMARY) ON c.queue = UNHEX(listed.hex_name)

-- fragment: listed_has_journal
{has_journal(UNHEX(listed.hex_name))}

-- fragment: coordinator_columns
-- For read_queue_status() in status.c: the queue's position in the list, its QUEUE_* flags, when
-- its next round is due, when the lock of a running round ends, and whether it has journal entries.
listed.number, c.flags, c.wake_at, IF(c.claimed_until > {now}, c.claimed_until, 0),
{listed_has_journal}

-- fragment: any_coordinator_due
-- Whether the coordinator of a listed queue has work, and no process is running it. It has work if
-- its limits would let more jobs start, its timer is due (0 means no timer), or the journal has
-- entries.
(SELECT 1 FROM {coordinators}
 WHERE IFNULL(c.claimed_until, 0) <= {now} AND (c.flags & {QUEUE_HAS_RUNNABLE}
    OR c.wake_at BETWEEN 1 AND {now} OR {listed_has_journal})
 LIMIT 1) IS NOT NULL

-- name: status
-- There are four variants. "with_ready_check" adds whether :queues have a ready job, and
-- "and_coordinators" returns a row for each queue in :queue_list.
-- params: server_start, worker_id
SELECT {status_columns} FROM {this_worker};

-- name: status_with_ready_check
-- params: server_start, worker_id, queues
SELECT {status_columns}, {any_ready} FROM {this_worker};

-- name: status_and_coordinators
-- params: server_start, worker_id, queues, queue_list
SELECT {status_columns}, NULL, {coordinator_columns} FROM {this_worker} CROSS JOIN {coordinators};

-- name: status_with_ready_check_and_coordinators
-- params: server_start, worker_id, queues, queue_list
SELECT {status_columns}, {any_ready}, {coordinator_columns}
FROM {this_worker} CROSS JOIN {coordinators};

-- name: queues_poll
-- Tells an idle worker whether a job is ready, whether a coordinator must run, in how many ms the
-- next delayed job is due, and the control version.
-- params: queues, queue_list
SELECT {any_ready}, {any_coordinator_due}, {next_delayed_due} - {now}, {control_version};

-- name: job_is_unfinished
-- params: id
SELECT 1 FROM jobqueue_job WHERE id = :id AND state_or_worker NOT IN ({STATE_DONE}, {STATE_DEAD});

-- ---- finding the queues that have work ----------------------------------------------------------

-- fragment: listed_has_jobs(state)
(SELECT 1 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {state} AND queue = UNHEX(listed.hex_name) LIMIT 1) IS NOT NULL

-- name: queues_with_jobs_get
-- Returns the position in the list, counted from 0, of each queue that has jobs to reserve.
-- params: queue_list, any_rescued
SELECT listed.number - 1 FROM {listed_queues}
WHERE {listed_has_jobs({STATE_READY})} OR :any_rescued AND {listed_has_jobs({STATE_RESCUED})}
ORDER BY listed.number;

-- Where a row of work_page_get comes from. The first three are indexes that are read WORK_PAGE_ROWS
-- at a time. Rows with SOURCE_UNPAGED come all at once, and do not affect the next page.
-- constant: SOURCE_READY = 0
-- constant: SOURCE_RESCUED = 1
-- constant: SOURCE_JOURNAL = 2
-- constant: SOURCE_UNPAGED = 3
-- constant: WORK_PAGE_ROWS = 32

-- name: work_page_get
-- Finds the queues that have work, without a lookup for each idle queue. A page covers queues whose
-- names sort after :after. The first page, for which :after is empty, also has the queues whose
-- coordinator must run within :ahead ms. The columns are:
-- - the queue
-- - the ms until the work is due (0: now)
-- - the ms for which another process has locked that work (0, less or NULL: not locked)
-- - SOURCE_*
-- params: after, ahead
(SELECT queue, 0 AS due_in, 0 AS claimed_for, {SOURCE_READY}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {STATE_READY} AND queue > :after ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
(SELECT queue, 0, 0, {SOURCE_RESCUED}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {STATE_RESCUED} AND queue > :after ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
(SELECT queue, 0,
    (SELECT claimed_until - {now} FROM jobqueue_coordinator c WHERE c.queue = entry.queue),
    {SOURCE_JOURNAL}
 FROM jobqueue_journal entry FORCE INDEX (jobqueue_journal_queue)
 WHERE queue > :after ORDER BY queue LIMIT {WORK_PAGE_ROWS})
UNION ALL
(SELECT queue, IF(flags & {QUEUE_HAS_RUNNABLE}, 0, wake_at - {now}), claimed_until - {now},
    {SOURCE_UNPAGED}
 FROM jobqueue_coordinator
 WHERE LENGTH(:after) = 0
    AND (flags & {QUEUE_HAS_RUNNABLE} OR wake_at BETWEEN 1 AND {now} + :ahead));

-- name: listed_work_get
-- Looks the listed queues up one by one, which is cheaper than paging if many queues have work.
-- Returns the same columns as work_page_get, but ignores the coordinators' timers.
-- params: queue_list
SELECT UNHEX(listed.hex_name), 0, 0, {SOURCE_UNPAGED} FROM {listed_queues}
WHERE {listed_has_jobs({STATE_READY})} OR {listed_has_jobs({STATE_RESCUED})}
UNION ALL
SELECT UNHEX(listed.hex_name), 0, c.claimed_until - {now}, {SOURCE_UNPAGED} FROM {coordinators}
WHERE {listed_has_journal};

-- ---- reserving with separate statements ---------------------------------------------------------

-- In one transaction, ready_lock and rescued_lock lock and read the first jobs of a queue, and
-- reserve_list or reserve_range assigns them to the worker. `seq` is a job's primary key.
--
-- A reserved job gets a `nonce`: its seq plus the random :nonce_base. The worker must present the
-- nonce to settle the job, so a late outcome of an earlier reservation has no effect.

-- name: running_list_set
-- Records the jobs that the worker has started. They count as crashed if its lease expires.
-- `rescued` is 1 if the worker has lost jobs that way since it last renewed its lease.
-- params: worker, running
UPDATE jobqueue_worker SET running = :running WHERE worker = :worker AND rescued = 0;

-- fragment: job_columns(include_body)
-- The columns listed in exchange.h.
seq, `rank`, available_at, id, name, version, unique_key, {counter_columns}, cancel, group_name,
admission, journaled, tracked, dedup_ms, has_attachments, header, IF({include_body}, body, NULL),
OCTET_LENGTH(body)

-- fragment: first_jobs_locked(state, queue, limit)
-- Locks the first jobs of a queue, in delivery order, that no other transaction has locked.
--
-- A locking scan of the index is slow when entries of deleted jobs pile up, as during a backup. So
-- the subquery, to which FOR UPDATE does not extend, scans without locks. The join then locks each
-- job by its primary key, and checks that it is still in that state and queue.
(SELECT `rank` AS chosen_rank, available_at AS chosen_at, seq AS chosen_seq, queue AS chosen_queue
 FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_state)
 WHERE state_or_worker = {state} AND {in_queue({queue})}) chosen
STRAIGHT_JOIN jobqueue_job FORCE INDEX (PRIMARY) ON seq = chosen_seq AND state_or_worker = {state}
    AND queue = chosen_queue
ORDER BY chosen_rank, chosen_at, chosen_seq LIMIT {limit}
FOR UPDATE SKIP LOCKED

-- fragment: lock_jobs(state)
-- Large bodies are left out, because some of these jobs may not be reserved after all.
SELECT {job_columns(OCTET_LENGTH(body) <= 8192)}
FROM {first_jobs_locked({state}, :queue, :limit)}

-- name: ready_lock
-- params: queue, limit
{lock_jobs({STATE_READY})};

-- name: rescued_lock
-- params: queue, limit
{lock_jobs({STATE_RESCUED})};

-- name: bodies_get
-- params: seqs
SELECT seq, body FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs);

-- fragment: mark_reserved(condition)
-- Assigns jobs to :worker. The shared lock keeps maintenance from deleting the worker's record
-- before the commit, which could happen if this process is suspended for a long time.
-- `fence` counts like `deliveries`, but is never reset, so it can serve as a fencing token.
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = :worker, nonce = :nonce_base + seq, {increment(fence)},
    {increment(deliveries)}
WHERE {condition}
    AND EXISTS (SELECT 1 FROM jobqueue_worker w WHERE w.worker = :worker LOCK IN SHARE MODE)

-- name: reserve_list
-- params: worker, nonce_base, seqs
{mark_reserved(seq IN (:seqs))};

-- name: reserve_range
-- Without the LIMIT, the server would also read and lock the next row.
-- params: worker, nonce_base, first, last, count
{mark_reserved(seq BETWEEN :first AND :last)} ORDER BY seq LIMIT :count;

-- ---- the fast path: the whole exchange in one statement (MariaDB only) --------------------------

-- Read fast_exchange, at the end of the file, first. The fragments before it are its parts, and use
-- its local variables (v_*).
--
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
-- 3. Tell the coordinator through the journal, as settle.c would, if `admission` has changed or a
--    job has completed whose end must be reported, such as a member of a batch (v_reports_end).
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
