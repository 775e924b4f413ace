-- SPDX-License-Identifier: MIT
--
-- Lists the jobs of a queue, and its attachments that have no job. ../drivers.h has the columns.

-- name: audit
-- A job has the state that state_or_worker implies, and the one in due_state unless `due` is NULL.
-- It has no state if it is stuck: it lacks a required due time, its block_key does not match its
-- state, or it waits for a key that has no owner.
-- params: queue
SELECT j.seq, j.id,
    CASE WHEN j.state_or_worker IN ({STATE_DELAYED}, {STATE_DONE}, {STATE_DEAD})
             AND j.due IS NULL THEN 0
         WHEN IF(j.state_or_worker = {STATE_BLOCKED},
             ({is_in_group(j.group_name)}) IS NOT TRUE, j.block_key <> X'') THEN 0
         WHEN j.state_or_worker = {STATE_SUCCESSOR}
             AND NOT (j.key_state <=> {KEY_SUCCESSOR} AND {key_has_owner(j)}) THEN 0
         ELSE IFNULL(1 << CASE
                 WHEN j.state_or_worker >= {FIRST_WORKER} THEN {RESERVED}
                 WHEN j.state_or_worker IN ({STATE_READY}, {STATE_RESCUED}) THEN {READY}
                 WHEN j.state_or_worker IN ({STATE_DELAYED}, {STATE_SUCCESSOR}) THEN {DELAYED}
                 WHEN j.state_or_worker = {STATE_BLOCKED} THEN {BLOCKED}
                 WHEN j.state_or_worker = {STATE_DONE} THEN {DONE}
                 WHEN j.state_or_worker = {STATE_DEAD} THEN {DEAD} END, 0)
             | IFNULL(1 << CASE
                 WHEN j.due IS NULL THEN NULL
                 WHEN j.due_state IN ({STATE_DEAD}, {DUE_CANCELLED}) THEN {DEAD}
                 WHEN j.due_state = {STATE_DELAYED} THEN {DELAYED}
                 WHEN j.due_state = {STATE_DONE} THEN {DONE} END, 0)
    END,
    TRUE, j.state_or_worker >= {FIRST_WORKER} AND w.worker IS NULL
FROM jobqueue_job j LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker
WHERE j.queue = :queue
UNION ALL
SELECT a.job, j.id, 0, FALSE, FALSE
FROM jobqueue_attachment a LEFT JOIN jobqueue_job j ON j.seq = a.job
WHERE j.has_attachments IS NOT TRUE AND NOT EXISTS (
    SELECT 1 FROM jobqueue_attachment q WHERE q.job = a.job AND q.name = X'' AND q.value <> :queue)
ORDER BY 1;
