-- SPDX-License-Identifier: MIT
--
-- Passing a unique key on to its successor.

-- include: change_state.sql

-- name: successor_get
-- params: queue, key
SELECT seq, available_at, id
FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
WHERE queue = :queue
    AND unique_key = :key
    AND key_state = {KEY_SUCCESSOR};

-- name: successor_promote
-- A job with a group needs a journal entry, so it is skipped unless the caller will write one.
-- params: seq, caller_updates_limits
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET key_state = {KEY_OWNER},
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns}
WHERE seq = :seq
    AND key_state = {KEY_SUCCESSOR}
    AND (group_name IS NULL OR :caller_updates_limits);

-- name: successors_without_owner
SELECT successor.queue, successor.unique_key
FROM jobqueue_job successor FORCE INDEX (jobqueue_job_state)
WHERE successor.state_or_worker = {STATE_SUCCESSOR}
    AND NOT {key_has_owner(successor)}
LIMIT 32;
