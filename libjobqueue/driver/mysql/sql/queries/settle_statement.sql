-- SPDX-License-Identifier: MIT
--
-- Stores what a worker reports about its reserved jobs (settle_statement.c). While a job is
-- reserved, state_or_worker holds the worker's number, so assigning a state ends the reservation:
--
--   query           the job                 new state
--   jobs_requeue    is handed back          ready
--   jobs_retain     has succeeded           done
--   jobs_retry      is to run again         delayed, or without a delay, ready or blocked
--   jobs_mark_dead  has failed for good     dead
--   jobs_start      has started             (stays reserved)
--   jobs_block      must wait for a limit   blocked
--
-- Concurrency and rate limits apply to groups, such as one customer's jobs. A job with a group is
-- "blocked" until its limits allow it to run. The flags in `admission` then say how it counts
-- against them, and 0 means not at all. `rescued` marks a job taken back from a dead worker.
--
-- The caller has locked the jobs, whose primary keys are :seqs, and has checked that the worker
-- still has them. It passes the same arguments to every query, so some parameters are unused.
--
-- {x} inserts a constant or a fragment of this file, settle.sql or common.sql.
-- {of_this_job(:list)} gives each row its own value: with :seqs (7, 8) and :errors ('a', 'b'),
-- {of_this_job(:errors)} is 'b' for job 8.

-- include: change_state.sql
-- include: settle.sql

-- fragment: set_delivery_ended
error = IFNULL({of_this_job(:errors)}, error),
history = IFNULL({of_this_job(:histories)}, history),
nonce = 0 -- it identified the reservation

-- name: jobs_requeue
-- Returns jobs to their old positions in the queue.
-- params: seqs, new_group, results, errors, histories
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {state_before_reservation},
    {set_delivery_ended}
WHERE seq IN (:seqs);

-- name: jobs_retain
-- Keeps completed jobs for :retention ms instead of deleting them.
-- params: seqs, new_group, results, errors, histories, retention, drop_body
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_DONE},
    due = {now} + :retention, -- when maintenance deletes the job
    due_state = {STATE_DONE},
    key_state = NULL,         -- frees its unique key
    rescued = 0,
    cancel = 0,
    result = IFNULL({of_this_job(:results)}, result),
    body = IF(:drop_body, '', body),
    admission = 0,
    category = {CATEGORY_OTHER}, -- no longer listed as retrying
    {set_delivery_ended}
WHERE seq IN (:seqs);

-- fragment: set_counters
failures = :failures,
crashes = :crashes,
releases = :releases,
stalls = :stalls,
snoozes = :snoozes,
snoozed_since = :snoozed_since,
snoozed_for = :snoozed_for,
suspensions = :suspensions

-- name: jobs_retry
-- Schedules the next run. MySQL assigns from top to bottom, so each line sees the new values of
-- the lines above it.
-- params: seqs, new_group, results, errors, histories, retention, drop_body, reason, delays
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, suspensions
-- params: keeps_awaiting
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_counters},
    {set_delivery_ended},
    rescued = 0,
    -- Only this flag stays, so that no job of a strictly ordered group overtakes the retry.
    admission = admission & {ADMISSION_ORDERED},
    -- The signal or child job that can end the delay early.
    awaited = IF(:keeps_awaiting, awaited, NULL),
    -- Whether the job is listed as retrying.
    category = {category_of_waiting_job},
    available_at = {now} + CAST({of_this_job(:delays)} AS SIGNED),
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns}
WHERE seq IN (:seqs);

-- name: jobs_mark_dead
-- Makes jobs dead with :reason, to be kept for :retention ms.
-- params: seqs, new_group, results, errors, histories, retention, drop_body, reason, delays
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, suspensions
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_counters},
    {set_delivery_ended},
    {set_dead(:retention)},
    result = IFNULL({of_this_job(:results)}, result)
WHERE seq IN (:seqs);

-- name: jobs_start
-- Records the start of those jobs that count against a limit. They stay reserved.
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET admission = IF(admission = 0, 0, admission | {ADMISSION_STARTED})
WHERE seq IN (:seqs);

-- name: jobs_block
-- Puts back jobs that must wait for a limit before they start. If :new_group is given, they move to
-- that group, and no longer count against the limits of their old one.
-- params: seqs, new_group
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET group_name = IFNULL(:new_group, group_name),
    admission = IF(:new_group IS NULL, admission, 0),
    rescued = 0,
    nonce = 0,
    state_or_worker = {ready_or_blocked}, -- blocked if the job has a group
    {set_state_dependent_columns}
WHERE seq IN (:seqs);
