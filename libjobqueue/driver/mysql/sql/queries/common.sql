-- SPDX-License-Identifier: MIT
--
-- Constants, fragments and queries that several parts of the driver use. libjobqueue/embed-sql.sh
-- describes the notation, and mysql_call in client/client.h the lists and [repeated sections].
--
-- Queries on jobqueue_job name their index, so that their plans do not depend on table statistics.

-- ---- constants ----------------------------------------------------------------------------------

-- The values of jobqueue_job.state_or_worker. From FIRST_WORKER up, the job is reserved, and the
-- value is its worker's key.
-- constant: STATE_READY = 0
-- constant: STATE_RESCUED = 1
-- constant: STATE_DELAYED = 2
-- constant: STATE_DONE = 3
-- constant: STATE_DEAD = 4
-- constant: STATE_SUCCESSOR = 5
-- constant: STATE_BLOCKED = 6
-- constant: FIRST_WORKER = 16

-- The values of jobqueue_job.category, which lets an index find retrying and cancelled jobs. A job
-- keeps CATEGORY_RETRY while it is reserved, so is_retrying below needs further conditions.
-- constant: CATEGORY_OTHER = 0
-- constant: CATEGORY_RETRY = 1
-- constant: CATEGORY_CANCELLED = 2

-- The jobqueue_job.due_state of a cancelled job.
-- constant: DUE_CANCELLED = 7

-- The values of jobqueue_job.key_state.
-- constant: KEY_OWNER = 1
-- constant: KEY_SUCCESSOR = 2

-- Returned instead of the control version if the server accepts no writes.
-- constant: CONTROL_READ_ONLY = -1

-- Queries that read many stored values or journal entries at once omit any data above this size.
-- constant: MAX_INLINE_BYTES = 4096

-- constant: MAX_BIGINT = 9223372036854775807

-- ---- the server ---------------------------------------------------------------------------------

-- fragment: now
-- The server's clock in milliseconds, whatever the session's time zone is.
(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000)

-- name: now
SELECT {now};

-- fragment: is_read_only
-- Detects that a failover has made the server a replica. Waiting for a write to fail is not enough:
-- idle workers rarely write, and read_only does not apply to administrators. CONCAT converts the
-- variable to a string, because it is a number on some servers and an enum on newer MariaDB
-- versions.
(CONCAT(@@global.read_only) NOT IN ('0', 'OFF') OR @@global.innodb_read_only)

-- name: is_read_only
SELECT {is_read_only};

-- ---- workers ------------------------------------------------------------------------------------

-- fragment: lease_expiry(worker)
-- When the worker's jobs may be rescued. After the server starts, every worker gets a full lease
-- period to reconnect.
GREATEST({worker}.lease_expires_at, :server_start + {worker}.lease)

-- fragment: has_jobs(worker)
-- Whether the worker has reserved jobs. This is not written with EXISTS, because the optimizer may
-- turn that into a scan of all jobs.
((SELECT 1 FROM jobqueue_job r FORCE INDEX (jobqueue_job_state)
  WHERE r.state_or_worker = {worker}.worker LIMIT 1) IS NOT NULL)

-- ---- a job's state ------------------------------------------------------------------------------

-- fragment: reported_state(job)
-- Maps a job's stored state to the state that the API reports. It is for jobs that no live worker
-- has reserved, so a job that still has a worker counts as ready.
CASE {job}.state_or_worker
    WHEN {STATE_DELAYED} THEN IF({job}.available_at > {now}, {DELAYED}, {READY})
    WHEN {STATE_SUCCESSOR} THEN {DELAYED}
    WHEN {STATE_BLOCKED} THEN {BLOCKED}
    WHEN {STATE_DONE} THEN {DONE}
    WHEN {STATE_DEAD} THEN {DEAD}
    ELSE {READY}
END

-- fragment: has_failed_step
-- When a step fails, the job stores the error and suspends itself for the backoff, while `failures`
-- stays 0. If `awaited` is set, the job has instead suspended itself to wait for something else,
-- such as a signal.
(suspensions > 0 AND awaited IS NULL AND error IS NOT NULL)

-- fragment: category_of_waiting_job
IF(failures > 0 OR crashes > 0 OR {has_failed_step}, {CATEGORY_RETRY}, {CATEGORY_OTHER})

-- fragment: has_no_live_worker(job)
(state_or_worker < {FIRST_WORKER}
 OR (SELECT 1 FROM jobqueue_worker w
     WHERE w.worker = {job}.state_or_worker AND {lease_expiry(w)} > {now}) IS NULL)

-- fragment: is_retrying(job)
category = {CATEGORY_RETRY}
AND died_at = 0
AND awaited IS NULL
AND (
    failures > 0
    OR crashes > 0
    -- A failed step counts only during its backoff. If the handler has released the job, the delay
    -- may come from the release instead.
    OR (releases = 0 AND {reported_state({job})} = {DELAYED})
)
AND {has_no_live_worker({job})}

-- fragment: key_has_owner(job)
((SELECT 1 FROM jobqueue_job o FORCE INDEX (jobqueue_job_unique)
  WHERE o.queue = {job}.queue AND o.unique_key = {job}.unique_key AND o.key_state = {KEY_OWNER}
) IS NOT NULL)

-- ---- the order of jobs --------------------------------------------------------------------------

-- The index jobqueue_job_state is (state_or_worker, queue, block_key, rank, available_at, seq).
-- block_key sorts the blocked jobs by group. Each priority has two ranks, from 0 and 1 for priority
-- 9 to 18 and 19 for priority 0. Jobs of priority 0 are thus in this order:
--
--     job                                 block_key  rank
--     ready, admitted                     ""         18
--     ready, without a group              ""         19
--     blocked, at the front of its group  "acme"     19
--     blocked, normal                     "acme\0"   19

-- fragment: admitted_rank
`rank` & ~1

-- fragment: unadmitted_rank
`rank` | 1

-- fragment: normal_block_key(group)
CONCAT({group}, X'00')

-- fragment: is_at_front_of_group
block_key = group_name

-- fragment: is_in_queue(queue)
-- For jobs that are not blocked. The index yields them in order only if the query fixes block_key.
queue = {queue} AND block_key = X''

-- fragment: is_in_group(group)
-- For blocked jobs. Names contain no zero byte, so no other group is between the two keys.
block_key BETWEEN {group} AND {normal_block_key({group})}

-- fragment: group_without_suffix
-- The group with which the job was pushed, without the suffix of its lane.
SUBSTRING_INDEX(group_name, CHAR({LANE_SEPARATOR}), 1)

-- ---- reading and updating columns ---------------------------------------------------------------

-- fragment: counter_columns
-- The columns that jobq__sql_read_counters() reads.
deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, due_since,
fence, enqueued_at, deadline_base, suspensions

-- fragment: plus_one(counter)
-- Stops at the largest BIGINT, because an overflow in one corrupt row would fail the statement for
-- the whole batch.
LEAST({counter}, 9223372036854775806) + 1

-- fragment: of_this_job(list)
-- The element of a list that has the same position as the job has in :seqs. It lets one UPDATE give
-- each job its own value: CASE seq WHEN 7 THEN 'a' WHEN 8 THEN 'b' END.
CASE seq [ WHEN :seqs THEN {list}] END

-- ---- queue capacity -----------------------------------------------------------------------------

-- fragment: current_capacity_version
-- Changes whenever the capacity of any queue does.
IFNULL((SELECT capacity FROM jobqueue_capacity WHERE queue = ''), 0)

-- fragment: count_cancelled(name)
(SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE queue = {name} AND category = {CATEGORY_CANCELLED})

-- ---- the journal --------------------------------------------------------------------------------

-- fragment: journal_columns
-- The columns that jobq__mysql_read_journal_job() reads.
queue,
id,
group_name,
admission,
journaled,
IF(journaled, header, NULL)

-- fragment: has_journal(queue)
((SELECT 1 FROM jobqueue_journal entry FORCE INDEX (jobqueue_journal_queue)
  WHERE entry.queue = {queue} LIMIT 1) IS NOT NULL)

-- ---- deleting jobs and their attachments --------------------------------------------------------

-- fragment: last_boundary
-- The name of a job's last boundary row (sql/schema/job_data.sql).
REPEAT(X'FF', 256)

-- fragment: is_between_boundaries(name)
{name} > X'' AND {name} < {last_boundary}

-- fragment: delete_attachments
-- Deletes the attachments of the job v_seq in a stored routine, which may run under REPEATABLE
-- READ. The scan of the first statement ends at the last boundary, and the others find their row by
-- its whole key, so that no gap next to another job's rows is locked.
DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY)
WHERE job = v_seq AND {is_between_boundaries(name)};
DELETE FROM jobqueue_attachment WHERE job = v_seq AND name = X'';
DELETE FROM jobqueue_attachment WHERE job = v_seq AND name = {last_boundary}

-- name: jobs_delete
-- The join locks each job before its attachments.
-- params: seqs
DELETE j, a
FROM jobqueue_job j FORCE INDEX (PRIMARY)
LEFT JOIN jobqueue_attachment a FORCE INDEX (PRIMARY) ON j.has_attachments AND a.job = j.seq
WHERE seq IN (:seqs);

-- name: expiry_add
-- Schedules the deletion of dead jobs.
-- params: seqs
INSERT IGNORE INTO jobqueue_expiry (keep_until, seq)
SELECT keep_until, seq FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND keep_until IS NOT NULL;

-- fragment: reads_without_locks
-- Whether a plain SELECT of this session locks nothing. MariaDB executes only the first versioned
-- comment, and MySQL only the second.
/*M!100600 @@tx_isolation */ /*!80000 @@transaction_isolation */ <> 'SERIALIZABLE'
