-- SPDX-License-Identifier: MIT
--
-- The caller has locked the jobs, and has checked that the worker still has them. It passes the
-- same arguments to every query, so some parameters are unused.

-- include: change_state.sql
-- include: settle.sql

-- fragment: set_delivery_ended
error = IFNULL({of_this_job(:errors)}, error),
history = IFNULL({of_this_job(:histories)}, history),
nonce = 0

-- name: jobs_requeue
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
    category = {CATEGORY_OTHER},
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
-- MySQL assigns from top to bottom, so each line sees the new values of the lines above it.
-- params: seqs, new_group, results, errors, histories, retention, drop_body, reason, delays
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, suspensions
-- params: keeps_awaiting
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_counters},
    {set_delivery_ended},
    rescued = 0,
    -- Only this flag stays, so that no job of a strictly ordered group overtakes the retry.
    admission = admission & {ADMISSION_ORDERED},
    awaited = IF(:keeps_awaiting, awaited, NULL),
    category = {category_of_waiting_job},
    available_at = {now} + CAST({of_this_job(:delays)} AS SIGNED),
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns}
WHERE seq IN (:seqs);

-- name: jobs_mark_dead
-- params: seqs, new_group, results, errors, histories, retention, drop_body, reason, delays
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, suspensions
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_counters},
    {set_delivery_ended},
    {set_dead(:retention)},
    result = IFNULL({of_this_job(:results)}, result)
WHERE seq IN (:seqs);

-- name: jobs_start
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET admission = IF(admission = 0, 0, admission | {ADMISSION_STARTED})
WHERE seq IN (:seqs);

-- name: jobs_block
-- params: seqs, new_group
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET group_name = IFNULL(:new_group, group_name),
    admission = IF(:new_group IS NULL, admission, 0),
    rescued = 0,
    nonce = 0,
    state_or_worker = {ready_or_blocked},
    {set_state_dependent_columns}
WHERE seq IN (:seqs);
