-- SPDX-License-Identifier: MIT
--
-- Giving waiting jobs another priority or due time.

-- include: jobs/change_state.sql

-- name: jobs_to_reschedule_lock
-- Returns those of the jobs that are waiting. A job can be rescheduled if its error_code is 0.
-- params: ids, seqs, due_at
SELECT FIELD(id, :ids) - 1 AS index_in_ids,
    CASE
        WHEN state_or_worker = {STATE_SUCCESSOR} THEN {EEXISTS}
        WHEN admission & {ADMISSION_ORDERED} THEN {EPENDING}
        WHEN {is_at_front_of_group} THEN {EPENDING}
        WHEN :due_at <> 0 AND awaited IS NOT NULL THEN {EINVAL}
        ELSE 0
    END AS error_code,
    seq,
    {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND state_or_worker < {FIRST_WORKER}
    AND state_or_worker NOT IN ({STATE_DONE}, {STATE_DEAD})
FOR UPDATE;

-- name: jobs_reschedule
-- A :rank of -1 or a :due_at of 0 keeps that value.
-- params: seqs, rank, due_at
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET available_at = CASE
        WHEN :due_at > {now} THEN CAST(:due_at AS SIGNED)
        -- An admission has moved the due time from available_at to due_since.
        WHEN admission & {ADMISSION_ADMITTED} AND due_since > 0 THEN due_since
        WHEN :due_at = 0 THEN available_at
        ELSE LEAST(available_at, {now})
    END,
    due_since = IF(:due_at > {now}, 0, due_since),
    `rank` = IF(:rank < 0, `rank`, CAST(:rank AS SIGNED)),
    admission = 0,
    rescued = 0,
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns}
WHERE seq IN (:seqs);
