-- SPDX-License-Identifier: MIT
--
-- Read-only queries that tell a worker what to do next.

-- ---- lists of queues ----------------------------------------------------------------------------

-- Fragments with which one query inspects all queues that a worker lists in :queue_list.

-- fragment: listed_queues
-- The table `listed`. :queue_list is a JSON array of hexadecimal names, so that one prepared
-- statement serves any number of queues. For "mail" and "sms", ["6d61696c", "736d73"] becomes:
--
--   number  hex_name
--   1       6d61696c
--   2       736d73
JSON_TABLE(
    CONVERT(:queue_list USING utf8mb4),
    '$[*]' COLUMNS (number FOR ORDINALITY, hex_name VARCHAR(258) PATH '$')
) listed

-- fragment: coordinators
-- `listed`, joined with each queue's coordinator `c`, which is NULL if it has never run.
{listed_queues}
LEFT JOIN jobqueue_coordinator c FORCE INDEX (PRIMARY) ON c.queue = UNHEX(listed.hex_name)

-- fragment: coordinator_columns
-- What status.c reads from each row of {coordinators}.
listed.number,
c.flags,
c.wake_at,
IF(c.claimed_until > {now}, c.claimed_until, 0),
{has_journal(UNHEX(listed.hex_name))}

-- fragment: is_any_coordinator_due
(SELECT 1 FROM {coordinators}
 WHERE IFNULL(c.claimed_until, 0) <= {now}
    AND (
        c.flags & {QUEUE_HAS_RUNNABLE}
        OR c.wake_at BETWEEN 1 AND {now}
        OR {has_journal(UNHEX(listed.hex_name))}
    )
 LIMIT 1) IS NOT NULL

-- ---- the status ---------------------------------------------------------------------------------

-- fragment: any_ready
EXISTS (SELECT 1 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
        WHERE state_or_worker IN ({STATE_READY}, {STATE_RESCUED})
            AND queue IN (:queues))

-- fragment: next_due(state)
-- When the next delayed job becomes ready, or the next done job is to be deleted.
(SELECT MIN(due) FROM jobqueue_job FORCE INDEX (jobqueue_job_due)
 WHERE due_state = {state}
    AND due >= 0) -- skips the index entries of ready and reserved jobs, whose `due` is NULL

-- fragment: control_version
IF({is_read_only}, {CONTROL_READ_ONLY},
    IFNULL((SELECT control_version FROM jobqueue_control WHERE id = 1), 0))

-- fragment: this_worker
-- The worker's record, as `me`. If it has none, the join still yields one row, of NULLs.
(SELECT 1 AS one) single_row
LEFT JOIN jobqueue_worker me ON me.id = :worker_id

-- fragment: is_any_job_rescued
EXISTS (SELECT 1 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
        WHERE state_or_worker = {STATE_RESCUED})

-- fragment: next_lease_expiry
-- When the jobs of another worker may need rescuing. An expired worker counts only if it has jobs.
(SELECT MIN({lease_expiry(w)}) FROM jobqueue_worker w
 WHERE w.id <> :worker_id
    AND (w.lease_expires_at > {now} OR {has_jobs(w)}))

-- fragment: status_columns
-- What jobq__mysql_read_status_rows() reads from {this_worker}.
{now},
IFNULL(me.worker, 0),                          -- this worker's key
IFNULL(me.lease_expires_at > {now}, 0),        -- whether its lease is valid
{is_any_job_rescued},
{next_due({STATE_DELAYED})},
{next_due({STATE_DONE})},
(SELECT MIN(keep_until) FROM jobqueue_expiry), -- when the next dead job is to be deleted
{next_lease_expiry},
{control_version}

-- name: status
-- params: server_start, worker_id
SELECT {status_columns}
FROM {this_worker};

-- name: status_with_ready_check
-- params: server_start, worker_id, queues
SELECT {status_columns}, {any_ready}
FROM {this_worker};

-- name: status_with_ready_check_and_coordinators
-- Returns a row for each queue in :queue_list.
-- params: server_start, worker_id, queues, queue_list
SELECT {status_columns}, {any_ready}, {coordinator_columns}
FROM {this_worker}
CROSS JOIN {coordinators};

-- name: status_and_coordinators
-- The same, with NULL in place of the ready check.
-- params: server_start, worker_id, queues, queue_list
SELECT {status_columns}, NULL, {coordinator_columns}
FROM {this_worker}
CROSS JOIN {coordinators};

-- name: queues_poll
-- Tells an idle worker whether to wake up.
-- params: queues, queue_list
SELECT {any_ready} AS has_ready_job,
    {is_any_coordinator_due} AS must_run_coordinator,
    {next_due({STATE_DELAYED})} - {now} AS next_job_in_ms,
    {control_version} AS control_version;

-- name: job_is_unfinished
-- params: id
SELECT 1 FROM jobqueue_job
WHERE id = :id
    AND state_or_worker NOT IN ({STATE_DONE}, {STATE_DEAD});
