-- SPDX-License-Identifier: MIT
--
-- Read-only queries that tell a worker what to do next (status.c, wait.c): whether jobs are ready,
-- when the next one is due, and whether its own lease is still valid.
--
-- A job's column state_or_worker holds its STATE_*, or the key of the worker that has reserved it.
-- If that worker's lease expires, the job is "rescued": it becomes ready again, in STATE_RESCUED.
--
-- {x} inserts a constant or a fragment of this file or common.sql, which explains the notation.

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
