-- SPDX-License-Identifier: MIT
--
-- Pushes that replace a job with the same unique key. The owner is the job that holds the key.
-- While it is reserved, one more job, the successor, can wait for the key. `key_state` tells the
-- two apart. `deadline_base` is the time from which relative deadlines, such as the expiry, count.

-- name: find_job_to_replace
-- Selects the key's successor if there is one, and otherwise its owner: KEY_AWAITED is greater than
-- KEY_OWNED. The IN list is redundant, but lets SQLite search the index (queue, key_state,
-- unique_key). has_attachments means that the job has stored data, such as intermediate results.
-- params: queue, unique_key
SELECT j.seq, j.id, j.enqueued_at, j.key_state = {KEY_AWAITED} AS is_successor,
    r.seq IS NOT NULL AS is_reserved, j.has_attachments
FROM jobqueue_job j
LEFT JOIN jobqueue_reserved r ON r.seq = j.seq
WHERE j.queue = :queue AND j.unique_key = :unique_key
    AND {owns_or_awaits_key(j)} AND j.key_state IN ({KEY_OWNED}, {KEY_AWAITED})
ORDER BY j.key_state DESC
LIMIT 1;

-- name: replace_job
-- Overwrites the job whose primary key is :seq. It keeps its id and enqueue time. `rank` encodes
-- the priority. Its result is kept (`tracked`) if either push asked for that.
-- params: seq, name, version, rank, header, body, due, now, group_name, tracked
UPDATE jobqueue_job SET
    name = :name, version = :version, rank = :rank, body = :body, available_at = :due,
    deadline_base = :now, cancel = 0, group_name = :group_name,
    header = :header, tracked = tracked OR :tracked, {reset_counters}
WHERE seq = :seq;
