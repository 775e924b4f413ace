-- SPDX-License-Identifier: MIT
--
-- Pushes that replace a job with the same unique key.

-- name: find_job_to_replace
-- Selects the key's successor if there is one, and otherwise its owner.
-- params: queue, unique_key
SELECT job.seq,
    job.id,
    job.enqueued_at,
    job.key_state = {KEY_AWAITED} AS is_successor,
    reservation.seq IS NOT NULL AS is_reserved,
    job.has_attachments
FROM jobqueue_job job
LEFT JOIN jobqueue_reserved reservation ON reservation.seq = job.seq
WHERE job.queue = :queue
    AND job.unique_key = :unique_key
    AND {owns_or_awaits_key(job)}
    -- Redundant, but lets SQLite search the index on (queue, key_state, unique_key).
    AND job.key_state IN ({KEY_OWNED}, {KEY_AWAITED})
ORDER BY job.key_state DESC -- KEY_AWAITED (2) before KEY_OWNED (0)
LIMIT 1;

-- name: replace_job
-- The job keeps its id and enqueue time.
-- params: seq, name, version, rank, header, body, due, now, group_name, tracked
UPDATE jobqueue_job
SET name = :name,
    version = :version,
    rank = :rank,
    header = :header,
    body = :body,
    group_name = :group_name,
    available_at = :due,
    deadline_base = :now,
    cancel = 0, -- a cancel request was meant for the old job
    tracked = tracked OR :tracked,
    {set_never_run}
WHERE seq = :seq;
