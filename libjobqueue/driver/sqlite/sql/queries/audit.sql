-- SPDX-License-Identifier: MIT
--
-- Checks that jobs and their index entries agree, and deletes entries that do not. Manual edits and
-- partial restores can cause such differences. The audit queries return the columns of
-- jobq__sql_read_audit.
--
-- An index entry is a job's row in one of the tables that record its state: ready, rescued (ready
-- again after its worker's lease expired), delayed, blocked or reserved. A live job is one that is
-- neither done nor dead. A successor is a job that waits for a reserved job to release its unique
-- key.

-- fragment: has_entry(table, job)
EXISTS (
    SELECT 1 FROM {table} x
    WHERE x.queue = {job}.queue AND x.rank = {job}.rank AND x.available_at = {job}.available_at
        AND x.seq = {job}.seq)

-- fragment: ready_entry_count
({has_entry(jobqueue_ready, j)} + {has_entry(jobqueue_rescued, j)})

-- fragment: is_reserved
EXISTS (SELECT 1 FROM jobqueue_reserved x WHERE x.seq = j.seq)

-- name: audit_jobs
-- params: queue, limit, after_rank, after_time, after_seq
SELECT 0, 0, seq, id,
    ready + delayed + blocked + reserved + (state <> {LIVE}) = 1 AND NOT is_ownerless,
    ((ready > 0) << {READY}) | ((delayed > 0) << {DELAYED}) | (reserved << {RESERVED})
        | (blocked << {BLOCKED}) | ((state <> {LIVE}) << state),
    is_ownerless
FROM (
    SELECT j.seq, j.id, j.state, {ready_entry_count} AS ready,
        -- A successor counts as delayed, but only while another job owns its key.
        {has_delayed_entry} + ({is_successor(j)} AND EXISTS ({key_owner(j.queue, j.unique_key)}))
            AS delayed,
        {has_blocked_entry} AS blocked, r.seq IS NOT NULL AS reserved,
        r.seq IS NOT NULL AND w.key IS NULL AS is_ownerless
    FROM jobqueue_job j
    LEFT JOIN jobqueue_reserved r ON r.seq = j.seq
    LEFT JOIN jobqueue_worker w ON w.key = r.worker
    WHERE j.queue = :queue AND j.seq > :after_seq
    ORDER BY j.seq LIMIT :limit
)
ORDER BY seq;

-- The next queries check that each entry e belongs to a live job j. After the sort key, the columns
-- are the job's id, whether the entry is valid, a bit mask of states, is_ownerless (always false
-- here) and the entry's group. The mask has the bit of the entry's table and, if the job does not
-- match the entry, the bits of the states that the job is really in.

-- fragment: states_of_entries
(({ready_entry_count} > 0) << {READY}) | ({has_delayed_entry} << {DELAYED})
    | ({is_reserved} << {RESERVED}) | ({has_blocked_entry} << {BLOCKED})

-- fragment: audit_ready_entries(table)
SELECT e.rank, e.available_at, e.seq,
    j.id, j.state = {LIVE} AND j.queue = e.queue
        AND j.rank = e.rank AND j.available_at = e.available_at,
    (1 << {READY}) | CASE
        WHEN j.state <> {LIVE} THEN 1 << j.state
        WHEN NOT (j.rank = e.rank AND j.available_at = e.available_at) THEN {states_of_entries}
        ELSE 0
    END,
    false, NULL
FROM {table} e
LEFT JOIN jobqueue_job j ON j.seq = e.seq
WHERE e.queue = :queue AND (e.rank, e.available_at, e.seq) > (:after_rank, :after_time, :after_seq)
ORDER BY e.rank, e.available_at, e.seq LIMIT :limit

-- name: audit_ready
-- params: queue, limit, after_rank, after_time, after_seq
{audit_ready_entries(jobqueue_ready)};

-- name: audit_rescued
-- params: queue, limit, after_rank, after_time, after_seq
{audit_ready_entries(jobqueue_rescued)};

-- name: audit_delayed
-- params: queue, limit, after_rank, after_time, after_seq
SELECT 0, e.due, e.seq,
    j.id, j.state = {LIVE} AND j.queue = e.queue
        AND j.rank = e.rank AND j.available_at = e.due,
    (1 << {DELAYED}) | CASE
        WHEN j.state <> {LIVE} THEN 1 << j.state
        WHEN NOT (j.rank = e.rank AND j.available_at = e.due) THEN {states_of_entries}
        ELSE 0
    END,
    false, NULL
FROM jobqueue_delayed e
LEFT JOIN jobqueue_job j ON j.seq = e.seq
WHERE e.queue = :queue AND (e.due, e.seq) > (:after_time, :after_seq)
ORDER BY e.due, e.seq LIMIT :limit;

-- name: audit_blocked
-- The rank is offset, because the audit's cursor cannot hold a negative one.
-- params: queue, limit, after_rank, after_time, after_seq, after_group
SELECT e.rank + {FRONT_OF_GROUP}, e.available_at, e.seq,
    j.id, j.state = {LIVE} AND j.queue = e.queue
        AND ifnull({is_blocked_entry(e, j)}, 0),
    (1 << {BLOCKED}) | CASE
        WHEN j.state <> {LIVE} THEN 1 << j.state
        WHEN NOT (ifnull({is_blocked_entry(e, j)}, 0)) THEN {states_of_entries}
        ELSE 0
    END,
    false, e.group_name
FROM jobqueue_blocked e
LEFT JOIN jobqueue_job j ON j.seq = e.seq
WHERE e.queue = :queue AND (e.group_name, e.rank, e.available_at, e.seq)
    > (ifnull(:after_group, ''), :after_rank - {FRONT_OF_GROUP}, :after_time, :after_seq)
ORDER BY e.group_name, e.rank, e.available_at, e.seq LIMIT :limit;

-- name: audit_reserved
-- params: queue, limit, after_rank, after_time, after_seq
SELECT 0, 0, e.seq,
    j.id, j.state = {LIVE} AND j.queue = e.queue,
    (1 << {RESERVED}) | CASE
        WHEN j.state <> {LIVE} THEN 1 << j.state
        ELSE 0
    END,
    false, NULL
FROM jobqueue_reserved e
LEFT JOIN jobqueue_job j ON j.seq = e.seq
WHERE e.seq IN (SELECT r.seq FROM {queue_reservations} WHERE r.seq > :after_seq)
ORDER BY e.seq LIMIT :limit;

-- name: audit_attachments
-- Checks that attachments have a job.
-- params: queue, limit, after_rank, after_time, after_seq
SELECT 0, 0, e.seq, j.id, j.seq IS NOT NULL, 0, false, NULL
FROM (
    SELECT DISTINCT seq FROM jobqueue_attachment
    WHERE queue = :queue AND seq > :after_seq ORDER BY seq LIMIT :limit
) e
LEFT JOIN jobqueue_job j ON j.seq = e.seq AND j.queue = :queue AND j.has_attachments
ORDER BY e.seq;

-- fragment: delete_stale_entries(table)
DELETE FROM {table} AS e
WHERE queue = :queue AND NOT EXISTS (
    SELECT 1 FROM jobqueue_job j
    WHERE j.seq = e.seq AND j.state = {LIVE} AND j.queue = e.queue AND j.rank = e.rank
        AND j.available_at = e.available_at AND NOT {is_reserved})

-- name: delete_stale_ready
-- params: queue
{delete_stale_entries(jobqueue_ready)};

-- name: delete_stale_rescued
-- params: queue
{delete_stale_entries(jobqueue_rescued)};

-- name: delete_ready_if_rescued
-- params: queue
DELETE FROM jobqueue_ready AS e WHERE queue = :queue AND {has_entry(jobqueue_rescued, e)};
