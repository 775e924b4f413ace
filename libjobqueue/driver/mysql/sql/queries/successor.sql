-- SPDX-License-Identifier: MIT
--
-- Passes a unique key on to the job that waits for it (successor.c). A push cannot replace a key's
-- owner that has already started, so it stores a "successor" (unique.sql). When the owner releases
-- the key, the successor becomes the owner and can run.
--
-- {x} inserts a constant or a fragment of SQL. common.sql explains the notation.

-- include: change_state.sql

-- name: successor_get
-- params: queue, key
SELECT seq, available_at, id
FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
WHERE queue = :queue
    AND unique_key = :key
    AND key_state = {KEY_SUCCESSOR};

-- name: successor_promote
-- A job that has a group is "blocked" until the group's limits let it run. The limits must be told
-- of it, so such a job is skipped unless the caller is going to do that.
-- params: seq, caller_updates_limits
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET key_state = {KEY_OWNER},
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns}
WHERE seq = :seq
    AND key_state = {KEY_SUCCESSOR}
    AND (group_name IS NULL OR :caller_updates_limits);

-- name: successors_without_owner
-- Finds successors that would wait forever, for example because the owner was deleted by hand.
SELECT successor.queue, successor.unique_key
FROM jobqueue_job successor FORCE INDEX (jobqueue_job_state)
WHERE successor.state_or_worker = {STATE_SUCCESSOR}
    AND NOT {key_has_owner(successor)}
LIMIT 32;
