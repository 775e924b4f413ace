-- SPDX-License-Identifier: MIT
--
-- Constants, fragments and queries that several parts of the driver use. ../schema.sql describes
-- the columns. At build time, libjobqueue/embed-sql.sh turns the files of this directory into C
-- strings. The notation is:
--
-- - "name: x" starts a query, which C knows as SQL_X.
-- - :x is a parameter. C passes them in the order of the "params" lines. A parameter can be a list,
--   as in IN (:ids).
-- - {X} is a constant, defined in SQL or as JOBQ_X in a C header.
-- - {x} or {x(arguments)} inserts the SQL of "fragment: x", from the same file, from this one, or
--   from a file that is named in an "include:" line.
-- - A section in [brackets] is repeated for each row or list element (client/client.h).
--
-- Queries on jobqueue_job name their index, so that their plans do not depend on table statistics.

-- ---- constants ----------------------------------------------------------------------------------

-- The values of jobqueue_job.state_or_worker. From FIRST_WORKER up, the job is reserved, and the
-- value is its worker's key. The less obvious states are:
--
--   RESCUED    ready again, because its worker's lease (its time-limited claim to its jobs) expired
--   DEAD       failed for good, or cancelled
--   SUCCESSOR  waits for a reserved job to release its unique key
--   BLOCKED    waits for a rate or concurrency limit
--
-- constant: STATE_READY = 0
-- constant: STATE_RESCUED = 1
-- constant: STATE_DELAYED = 2
-- constant: STATE_DONE = 3
-- constant: STATE_DEAD = 4
-- constant: STATE_SUCCESSOR = 5
-- constant: STATE_BLOCKED = 6
-- constant: FIRST_WORKER = 16

-- The values of jobqueue_job.category, which lets an index find retrying and cancelled jobs. A job
-- keeps CATEGORY_RETRY while it is reserved, so retrying_jobs below needs further conditions.
-- constant: CATEGORY_OTHER = 0
-- constant: CATEGORY_RETRY = 1
-- constant: CATEGORY_CANCELLED = 2

-- jobqueue_job.due is when a delayed job becomes ready, a done job expires, or a dead job died.
-- due_state says which: it is STATE_DELAYED, STATE_DONE, STATE_DEAD, or this for a cancelled job.
-- constant: DUE_CANCELLED = 7

-- The values of jobqueue_job.key_state: the job owns its unique key, or waits for it.
-- constant: KEY_OWNER = 1
-- constant: KEY_SUCCESSOR = 2

-- Returned instead of the control version (a counter of pauses, restarts and cancel requests) if
-- the server accepts no writes.
-- constant: CONTROL_READ_ONLY = -1

-- Queries that read many stored values or job events at once omit any data above this size.
-- constant: MAX_INLINE_BYTES = 4096

-- constant: MAX_BIGINT = 9223372036854775807

-- ---- the server ---------------------------------------------------------------------------------

-- fragment: now
-- The server's clock in milliseconds, whatever the session's time zone is.
(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000)

-- fragment: is_read_only
-- Detects that a failover has made the server a replica. Waiting for a write to fail is not enough:
-- idle workers rarely write, and read_only does not apply to administrators. CONCAT converts the
-- variable to a string, because it is a number on some servers and an enum on newer MariaDB
-- versions.
(CONCAT(@@global.read_only) NOT IN ('0', 'OFF') OR @@global.innodb_read_only)

-- ---- queue capacity -----------------------------------------------------------------------------

-- fragment: capacity_version
-- A number that changes whenever the capacity (maximum size) of any queue changes. It is kept in
-- the row with the empty name.
IFNULL((SELECT capacity FROM jobqueue_capacity WHERE queue = ''), 0)

-- fragment: count_cancelled(name)
-- The dead jobs of a queue that were cancelled. They occupy no capacity.
(SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE queue = {name} AND category = {CATEGORY_CANCELLED})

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

-- fragment: unreserved_state
-- Maps the stored state of the job j to the state that the API reports. It is for jobs that no live
-- worker has reserved, so a job that still has a worker counts as ready.
CASE j.state_or_worker
    WHEN {STATE_DELAYED} THEN IF(j.available_at > {now}, {DELAYED}, {READY})
    WHEN {STATE_SUCCESSOR} THEN {DELAYED}
    WHEN {STATE_BLOCKED} THEN {BLOCKED}
    WHEN {STATE_DONE} THEN {DONE}
    WHEN {STATE_DEAD} THEN {DEAD}
    ELSE {READY}
END

-- fragment: category_of_waiting_job
-- A job is a retry if an attempt has failed or crashed, or if it waits for a "step retry": a
-- handler can consist of steps with their own retries. When a step fails, the job stores the error
-- and suspends itself for the backoff, while `failures` stays 0. If `awaited` is set, the job has
-- instead suspended itself to wait for something else, such as a signal.
IF(failures > 0 OR crashes > 0 OR (suspensions > 0 AND awaited IS NULL AND error IS NOT NULL),
    {CATEGORY_RETRY}, {CATEGORY_OTHER})

-- fragment: retrying_jobs
-- The FROM and WHERE clauses for the jobs j that wait for another try after a failure. A step retry
-- counts only while the job is delayed, and not if the handler has released the job, since the
-- delay may then come from the release. The last condition excludes jobs that a live worker holds.
jobqueue_job j FORCE INDEX (jobqueue_job_queue)
WHERE queue = :queue AND category = {CATEGORY_RETRY} AND died_at = 0 AND awaited IS NULL
    AND (failures > 0 OR crashes > 0 OR (releases = 0 AND {unreserved_state} = {DELAYED}))
    AND (state_or_worker < {FIRST_WORKER} OR (SELECT 1 FROM jobqueue_worker w
        WHERE w.worker = j.state_or_worker AND {lease_expiry(w)} > {now}) IS NULL)

-- fragment: key_has_owner(job)
-- Whether any job owns the unique key of the given job.
((SELECT 1 FROM jobqueue_job o FORCE INDEX (jobqueue_job_unique)
  WHERE o.queue = {job}.queue AND o.unique_key = {job}.unique_key AND o.key_state = {KEY_OWNER}
) IS NOT NULL)

-- ---- a job's counters ---------------------------------------------------------------------------

-- fragment: increment(column)
-- Adds 1, but stops at the largest BIGINT, because an overflow in one corrupt row would fail the
-- statement for the whole batch.
{column} = LEAST({column}, 9223372036854775806) + 1

-- fragment: counter_columns
-- The columns that jobq__sql_read_counters() reads. ../schema.sql describes them.
deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, fence,
enqueued_at, deadline_base, suspensions

-- fragment: reset_counters
-- The assignments that let a job start over, as if it had never been tried.
deadline_base = {now}, deliveries = 0, failures = 0, crashes = 0, releases = 0, stalls = 0,
snoozes = 0, snoozed_since = 0, snoozed_for = 0, suspensions = 0, rescued = 0, cancel = 0,
awaited = NULL, category = {CATEGORY_OTHER}

-- ---- finding and locking jobs -------------------------------------------------------------------

-- fragment: in_queue(queue)
-- Selects a queue's jobs that are not blocked, which have an empty block_key. The index
-- jobqueue_job_state is (state_or_worker, queue, block_key, rank, available_at, seq), so it yields
-- jobs in delivery order only if the query fixes block_key.
queue = {queue} AND block_key = X''

-- fragment: try_lock(condition)
-- For the WHERE clause of a query whose rows have the alias `candidate`. Locks the candidate's job
-- by its primary key. True if no other transaction had locked the job, and its current version,
-- `latest`, meets the condition.
--
-- FOR UPDATE on the outer query would be simpler, but can be slow. While another client keeps a
-- snapshot open, as a backup does, the entries of deleted jobs pile up in the indexes. A locking
-- scan looks up the row of each such entry, whereas a plain scan skips hundreds of them per page.
(SELECT {condition} FROM jobqueue_job latest FORCE INDEX (PRIMARY)
 WHERE latest.seq = candidate.seq FOR UPDATE SKIP LOCKED)

-- ---- jobs under limits --------------------------------------------------------------------------

-- Rate and concurrency limits apply to groups of jobs, such as those of one tenant. A job with a
-- group is blocked until the coordinator, the code that applies limits, "admits" it, which makes it
-- ready. The column `admission` is then nonzero.

-- fragment: group_without_suffix
-- The group with which the job was pushed. If a limit applies to only some jobs of a group, the
-- coordinator sets them apart by appending LANE_SEPARATOR and a suffix to their group_name.
SUBSTRING_INDEX(group_name, CHAR({LANE_SEPARATOR}), 1)

-- fragment: ready_or_blocked
-- The state of a job that is due. With a group, it must first wait for the group's limits.
IF(group_name IS NULL, {STATE_READY}, {STATE_BLOCKED})

-- fragment: new_block_key
-- block_key sorts blocked jobs by group, and is empty for other jobs. In the group "acme", it is
-- normally "acme\0". A job that was admitted and is now blocked again gets "acme", so that it sorts
-- ahead of the rest of its group.
IF(state_or_worker = {STATE_BLOCKED}, CONCAT(group_name, IF(admission, X'', X'00')), X'')

-- fragment: in_group(name)
-- Selects the blocked jobs of a group, with either form of block_key. Names contain no zero byte,
-- so no other group is in between.
block_key BETWEEN {name} AND CONCAT({name}, X'00')

-- fragment: match_new_state
-- Updates the columns that depend on the state, when a job becomes delayed, ready or blocked. In an
-- UPDATE, it must follow the assignment to state_or_worker, because MySQL assigns from left to
-- right. If the job has a group, the caller must also write a journal entry (journal.c).
--
-- Jobs are delivered in ascending order of `rank`, which is 2 * (9 - priority), plus 1 unless the
-- job was admitted. At priority 0, an admitted job (18) thus precedes the others (19). `rank` | 1
-- takes that precedence away.
due = IF(state_or_worker = {STATE_DELAYED}, available_at, NULL), due_state = {STATE_DELAYED},
block_key = {new_block_key},
admission = IF(state_or_worker = {STATE_BLOCKED}, 0, admission), `rank` = `rank` | 1

-- ---- the journal --------------------------------------------------------------------------------

-- The journal is a table of events, from which the coordinator learns of changes to jobs.

-- fragment: journal_columns
-- The columns that jobq__mysql_read_journal_job() reads. `journaled` means that the job's end must
-- be reported in the journal, for example to advance its batch.
queue, id, group_name, admission, journaled, IF(journaled, header, NULL)

-- fragment: has_journal(queue)
-- Whether the queue has unprocessed job events.
((SELECT 1 FROM jobqueue_journal entry FORCE INDEX (jobqueue_journal_queue)
  WHERE entry.queue = {queue} LIMIT 1) IS NOT NULL)

-- ---- updating jobs ------------------------------------------------------------------------------

-- fragment: of_this_job(list)
-- The element of a list that has the same position as the job has in :seqs. It lets one UPDATE give
-- each job its own value: CASE seq WHEN 7 THEN 'a' WHEN 8 THEN 'b' END.
CASE seq [ WHEN :seqs THEN {list}] END

-- fragment: mark_dead
-- The assignments that make a job dead. A pending cancel request overrides :reason. A :retention of
-- 0 keeps the job forever. Otherwise the caller must also run expiry_add.
reason = IF(cancel, {REASON_CANCELLED}, :reason),
state_or_worker = {STATE_DEAD}, key_state = NULL, rescued = 0, cancel = 0,
admission = 0, block_key = X'', awaited = NULL,
category = IF(reason = {REASON_CANCELLED}, {CATEGORY_CANCELLED}, {CATEGORY_OTHER}),
died_at = {now}, due = {now},
due_state = IF(reason = {REASON_CANCELLED}, {DUE_CANCELLED}, {STATE_DEAD}),
keep_until = IF(:retention > 0, {now} + :retention, NULL)

-- ---- deleting jobs and their attachments --------------------------------------------------------

-- fragment: last_boundary
-- Attachments are named values that are stored with a job, such as the results of its steps. When
-- InnoDB deletes a range of rows, it also locks the gaps next to them, which could block inserts
-- for the neighbouring job. Two "boundary" rows therefore enclose each job's attachments. The first
-- has the empty name, and this fragment is the name of the last.
REPEAT(X'FF', 256)

-- fragment: between_boundaries
name > X'' AND name < {last_boundary}

-- fragment: delete_attachments
-- Deletes the attachments of the job v_seq in a stored routine, which may run under REPEATABLE
-- READ. The scan of the first statement ends at the last boundary, and the others find their row by
-- its whole key, so that no gap next to another job's rows is locked.
DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY)
WHERE job = v_seq AND {between_boundaries};
DELETE FROM jobqueue_attachment WHERE job = v_seq AND name = X'';
DELETE FROM jobqueue_attachment WHERE job = v_seq AND name = {last_boundary}

-- fragment: delete_jobs
-- Deletes the jobs `j` with their attachments. The join locks each job before its attachments.
DELETE j, a FROM jobqueue_job j FORCE INDEX (PRIMARY)
LEFT JOIN jobqueue_attachment a FORCE INDEX (PRIMARY) ON j.has_attachments AND a.job = j.seq

-- ---- queries ------------------------------------------------------------------------------------

-- name: now
SELECT {now};

-- name: is_read_only
SELECT {is_read_only};

-- name: jobs_delete
-- params: seqs
{delete_jobs} WHERE seq IN (:seqs);

-- name: attachments_delete
-- params: seq
DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY) WHERE job = :seq;

-- name: attachments_unflag
-- params: seq
UPDATE jobqueue_job SET has_attachments = 0 WHERE seq = :seq;

-- name: expiry_add
-- Schedules the deletion of dead jobs.
-- params: seqs
INSERT IGNORE INTO jobqueue_expiry (keep_until, seq)
SELECT keep_until, seq FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND keep_until IS NOT NULL;
