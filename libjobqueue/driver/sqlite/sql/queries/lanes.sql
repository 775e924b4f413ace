-- SPDX-License-Identifier: MIT
--
-- Reading waiting jobs without reserving them (peeking), and moving them between lanes.
--
-- Jobs that wait for a limit are blocked. A lane holds the blocked jobs of one group (such as a
-- customer) to which the same pauses and limits apply, and its name is stored in group_name (see
-- lanes.c). A job that has passed its limits is admitted, and is ready.
--
-- For example, exports are at their limit, and a customer has an export ahead of a mail. The caller
-- peeks at both jobs and moves the export to a lane of its own, so that the mail can pass it.
--
-- `seq` is a job's primary key. Jobs run in ascending order of `rank`, which is 2 * (9 - priority),
-- plus 1 unless the job is admitted. Admitted jobs thus have even ranks and go first within their
-- priority.

-- fragment: peeked_columns(lane)
-- The fields of the C struct jobq_peeked_job, for the job j and its row e in jobqueue_blocked or
-- jobqueue_ready. The caller peeks at several lanes in turn, and :range is the index of this one.
-- e.rank is normally the job's rank, but is made negative to put a job at the front of its lane.
:range, j.id, j.name, j.header, {lane}, j.admission,
    j.failures OR j.crashes OR j.releases OR j.suspensions, -- the job has run before
    j.enqueued_at,
    e.rank < 0, -- it goes ahead of the rest of its lane
    j.rank, e.available_at, e.seq, CASE WHEN :with_bodies THEN j.body END

-- name: peek_blocked
-- Returns the first jobs of a lane.
-- params: queue, range, limit, with_bodies, lane
SELECT {peeked_columns(e.group_name)}
FROM jobqueue_blocked e CROSS JOIN jobqueue_job j ON j.seq = e.seq
WHERE e.queue = :queue AND e.group_name = :lane
ORDER BY e.rank, e.available_at, e.seq LIMIT :limit;

-- name: peek_admitted
-- Returns admitted jobs, lowest priority first. The caller blocks such jobs again after a limit has
-- changed, or when they occupy a limit although more urgent jobs keep them from starting.
-- Looking up the even rank of each priority skips the other ready jobs without reading them. CROSS
-- JOIN keeps `priorities` as the outer loop, which gives the order. :lane is unused; both peeks
-- share one argument list.
-- params: queue, range, limit, with_bodies, lane, below_priority
WITH RECURSIVE priorities (priority) AS (
    SELECT 0 UNION ALL SELECT priority + 1 FROM priorities WHERE priority < {TOP_PRIORITY})
SELECT {peeked_columns(j.group_name)}
FROM priorities p
CROSS JOIN jobqueue_ready e ON e.queue = :queue AND e.rank = 2 * ({TOP_PRIORITY} - p.priority)
CROSS JOIN jobqueue_job j ON j.seq = e.seq
WHERE p.priority < :below_priority AND j.group_name IS NOT NULL LIMIT :limit;

-- name: is_as_peeked
-- Returns a row if the job has not changed since the peek, which took no lock. This is checked
-- before a move. The id is compared because a new job can get the seq of a deleted one.
-- params: seq, id, lane, available_at, queue
SELECT 1 FROM jobqueue_job
WHERE seq = :seq AND id = :id AND group_name = :lane AND available_at = :available_at
    AND queue = :queue;

-- name: move_job
-- Assigns the job to a lane. `rank | 1` gives it the odd rank of a job that is not admitted.
-- params: seq, lane, available_at, admission
UPDATE jobqueue_job
SET group_name = :lane, available_at = :available_at, admission = :admission, rank = rank | 1
WHERE seq = :seq;
