-- SPDX-License-Identifier: MIT
--
-- Giving a waiting job another priority or due time. The statements run in this order.

-- name: find_job_to_reschedule
-- Finds the job :id if it is waiting. It can be rescheduled if error_code is 0.
-- params: id, due_at
SELECT seq,
    CASE
        WHEN {is_successor(job)} THEN {EEXISTS}
        WHEN admission & {ADMISSION_ORDERED} THEN {EPENDING}
        WHEN EXISTS (
            SELECT 1
            FROM jobqueue_blocked entry
            WHERE {is_blocked_entry(entry, job)} AND entry.rank < 0
        ) THEN {EPENDING}
        WHEN :due_at AND awaited IS NOT NULL THEN {EINVAL}
        ELSE 0
    END AS error_code
FROM jobqueue_job job
WHERE id = :id
    AND state = {LIVE}
    AND NOT EXISTS (SELECT 1 FROM jobqueue_reserved WHERE seq = job.seq);

-- fragment: current_due_time
-- An admission has moved the due time from available_at to due_since.
CASE WHEN {is_admitted} AND due_since > 0 THEN due_since ELSE available_at END

-- name: reschedule_job
-- A :rank of -1 or a :due_at of 0 keeps that value.
-- params: seq, rank, due_at, now
UPDATE jobqueue_job
SET rank = CASE WHEN :rank < 0 THEN {unadmitted_rank} ELSE :rank END,
    available_at = CASE
        WHEN :due_at = 0 THEN {current_due_time}
        WHEN :due_at > :now THEN :due_at
        ELSE min({current_due_time}, :now)
    END,
    due_since = CASE WHEN :due_at > :now THEN 0 ELSE due_since END,
    rescued = 0
WHERE seq = :seq;
