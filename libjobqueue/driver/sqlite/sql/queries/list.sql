-- SPDX-License-Identifier: MIT
--
-- The queries with which list.c finds one job, or lists the jobs of one state page by page.
--
-- A job is a row of jobqueue_job, whose primary key is `seq`. Its stored state is DONE, DEAD
-- (failed for good) or else LIVE. The tables jobqueue_ready, _delayed, _reserved and so on say
-- where a live job is. A job that is due or whose lease has expired is reported as ready, even
-- before maintenance has moved it to another table.
--
-- Listings use keyset pagination. Each returns the :limit jobs whose sort key follows the cursor
-- (:after_rank, :after_time, :after_seq), and uses 0 for the parts of the key that it does not
-- need. `rank` is the priority as a sort key, from 0 (most urgent) to RANKS - 1. For the first
-- page, the cursor is lower than any real key.
--
-- All listings share one argument list, so some parameters are unused. Names in braces are
-- constants, or fragments (macros) from this file and common.sql.

-- fragment: counter(column)
-- Limits a corrupt counter, so that arithmetic on it cannot overflow.
max(0, min(CAST(j.{column} AS INTEGER), {MAX_COUNTER}))

-- fragment: detail(value)
-- Evaluates `value`, a lookup in another table, only if needed. has_detail is false for a job
-- without an error, history or result. With :keys_only, the caller wants none of the three.
CASE WHEN j.has_detail AND NOT :keys_only THEN {value} END

-- fragment: is_omitted(column)
-- Whether a large payload or result is left out, as the caller can request with :omits_large.
-- SQLite takes the length of a blob without reading it.
(:omits_large AND length({column}) > {LARGE_BYTES})

-- fragment: job_columns
-- One job, in the column order that jobq__sql_read_job expects. j is the job, q its queue, r its
-- reservation and w its worker (see job_joins). ../schema/ describes the stored columns.
q.name,
-- The state. A reservation (r) without a live worker (w) has expired, so the job is ready.
CASE WHEN w.key IS NOT NULL THEN {RESERVED} WHEN r.seq IS NOT NULL THEN {READY}
    ELSE {unreserved_state} END,
j.rank, j.available_at, j.id, j.name, j.version, j.unique_key,
-- Counters and times. `deliveries` and `fence` both count deliveries, and are updated only when a
-- reservation ends, so a current reservation is added here.
{counter(deliveries)} + (r.seq IS NOT NULL), {counter(failures)}, {counter(crashes)},
{counter(releases)}, {counter(stalls)}, {counter(snoozes)},
{counter(snoozed_since)}, {counter(snoozed_for)}, {counter(fence)} + (r.seq IS NOT NULL),
{counter(enqueued_at)}, {counter(deadline_base)}, {counter(suspensions)},
j.died_at, j.reason, j.rescued, w.id,
w.lease_expires_at - :uptime + :now, -- the end of the lease, on the wall clock
j.cancel,
-- The job's options (header), payload (body), last error, history and result.
CASE WHEN NOT :keys_only THEN j.header END,
CASE WHEN NOT :keys_only AND NOT {is_omitted(j.body)} THEN j.body END,
{detail((SELECT error FROM jobqueue_error WHERE seq = j.seq))},
{detail(j.seq)}, -- statement.c passes this key to get_history
CASE WHEN j.has_detail AND NOT :keys_only THEN (SELECT result FROM jobqueue_result
    WHERE seq = j.seq AND NOT (j.state = {DONE} AND {is_omitted(result)})) END,
j.keep_until, j.group_name, j.admission, j.journaled, j.tracked, j.dedup_ms,
-- Whether the job waits for another job to release its unique key (a successor), or owns the key.
CASE WHEN {is_successor(j)} THEN {UNIQUE_SUCCESSOR}
    WHEN {owns_or_awaits_key(j)} THEN {UNIQUE_OWNER} END,
-- For a job that waits for a limit: whether it was put at the front of its group's waiting jobs.
-- A negative rank in jobqueue_blocked marks that position.
(SELECT e.rank < 0 FROM jobqueue_blocked e WHERE {is_blocked_entry(e, j)}),
j.has_attachments, j.awaited, j.seq,
-- The size of a payload that was left out.
CASE WHEN {is_omitted(j.body)} THEN length(j.body) END

-- fragment: job_joins
-- Joins the job's queue q, its reservation r and the worker w that holds it. w is NULL unless the
-- lease is valid. Leases use :uptime, the time since the boot whose id is :boot.
CROSS JOIN jobqueue_queue q ON q.id = j.queue
LEFT JOIN jobqueue_reserved r ON r.seq = j.seq AND j.state = {LIVE}
LEFT JOIN jobqueue_worker w ON w.key = r.worker AND {is_alive(w)}

-- name: find_job
-- params: boot, uptime, now, keys_only, omits_large, id, queue_name
SELECT {job_columns} FROM jobqueue_job j {job_joins}
WHERE j.id = :id AND (:queue_name IS NULL OR q.name = :queue_name);

-- name: get_history
-- params: seq
SELECT entry FROM jobqueue_history WHERE seq = :seq ORDER BY position LIMIT {HISTORY_MAX};

-- fragment: page
-- A listing first selects the page's sort keys as the table `keys`. This fragment then loads each
-- job, and appends its sort key for use as the next cursor. `tiebreaker` is the job's seq, negated
-- if the order is descending.
SELECT {job_columns}, k.rank, k.time, k.tiebreaker
FROM keys k
CROSS JOIN jobqueue_job j ON j.seq = k.seq {job_joins}
ORDER BY k.rank, k.time, k.tiebreaker

-- fragment: first_entries(table, time, condition)
-- The next :limit sort keys of one table.
SELECT * FROM (
    SELECT e.rank, e.{time}, e.seq, e.seq FROM {table} e
    WHERE {condition} AND (e.rank, e.{time}, e.seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY 1, 2, 3 LIMIT :limit)

-- name: list_ready
-- Merges the first jobs of four sources: ready jobs, jobs that were recovered from a dead worker
-- (rescued), delayed jobs that are due, and reserved jobs whose lease has expired.
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH keys (rank, time, tiebreaker, seq) AS (
    {first_entries(jobqueue_ready, available_at, queue = :queue)}
    UNION ALL
    {first_entries(jobqueue_rescued, available_at, queue = :queue)}
    UNION ALL
    -- The due delayed jobs are read in two parts, because their index is ordered by time and not by
    -- rank. Part 1: the remaining jobs of the cursor's rank, which need no sort.
    -- The first page, whose :after_rank is negative, has no such part.
    SELECT * FROM (
        SELECT rank, due, seq, seq FROM jobqueue_delayed
        WHERE queue = :queue AND due <= :now AND :after_rank >= 0 AND rank = :after_rank
            AND (due, seq) > (:after_time, :after_seq)
        ORDER BY 2, 3 LIMIT :limit)
    UNION ALL
    -- Part 2: the jobs of later ranks, which need a sort. The last rank has no such part.
    {first_entries(jobqueue_delayed, due,
        queue = :queue AND due <= :now AND rank > :after_rank AND :after_rank < {RANKS} - 1)}
    UNION ALL
    -- The queue's reservations r whose worker w has lost its lease.
    SELECT * FROM (
        SELECT j.rank, j.available_at, j.seq, j.seq
        FROM {queue_reservations} CROSS JOIN jobqueue_job j ON j.seq = r.seq
        WHERE NOT {is_alive(w)}
            AND (j.rank, j.available_at, j.seq) > (:after_rank, :after_time, :after_seq)
        ORDER BY 1, 2, 3 LIMIT :limit)
    ORDER BY 1, 2, 3 LIMIT :limit
) {page};

-- name: list_delayed
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH keys (rank, time, tiebreaker, seq) AS (
    -- There are two lower bounds on `due`: the current time and the cursor. The unary plus keeps
    -- SQLite from using the first for the index search, so that each page starts at the cursor
    -- instead of rereading the earlier pages.
    SELECT 0, due, seq, seq FROM jobqueue_delayed
    WHERE queue = :queue AND +due > :now AND (due, seq) > (:after_time, :after_seq)
    UNION ALL
    -- A job that waits for its unique key also counts as delayed.
    SELECT 0, available_at, seq, seq FROM jobqueue_job j
    WHERE queue = :queue AND {is_successor(j)} AND (available_at, seq) > (:after_time, :after_seq)
    ORDER BY 2, 3 LIMIT :limit
) {page};

-- name: list_retrying
-- Lists the jobs that wait after a failed attempt. retrying_jobs is a table and a WHERE clause.
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH keys (rank, time, tiebreaker, seq) AS (
    SELECT 0, 0, seq, seq FROM {retrying_jobs} AND seq > :after_seq ORDER BY seq LIMIT :limit
) {page};

-- name: list_reserved
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH keys (rank, time, tiebreaker, seq) AS (
    SELECT 0, 0, r.seq, r.seq FROM {queue_reservations}
    WHERE {is_alive(w)} AND r.seq > :after_seq
    ORDER BY r.seq LIMIT :limit
) {page};

-- name: list_done
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH keys (rank, time, tiebreaker, seq) AS (
    SELECT 0, 0, seq, seq FROM jobqueue_job
    WHERE state = {DONE} AND queue = :queue AND seq > :after_seq
    ORDER BY seq LIMIT :limit
) {page};

-- name: list_blocked
-- Lists the jobs that wait for a concurrency or rate limit, sorted by group (such as a tenant).
--
-- :group_name restricts the list to one group. The jobs of the group "acme" are stored under "acme"
-- or under "acme" + LANE_SEPARATOR + a suffix, so the range ends at "acme" + (LANE_SEPARATOR + 1).
-- If :group_name is NULL, the range ends at the empty blob, which sorts after every string.
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
-- params: reason, min_age, group_name, after_group
SELECT {job_columns}, b.rank, b.available_at, b.seq
FROM jobqueue_blocked b
CROSS JOIN jobqueue_job j ON j.seq = b.seq {job_joins}
WHERE b.queue = :queue AND b.group_name < ifnull(:group_name || char({LANE_SEPARATOR} + 1), x'')
    AND (b.group_name, b.rank, b.available_at, b.seq)
        > (:after_group, :after_rank, :after_time, :after_seq)
ORDER BY b.group_name, b.rank, b.available_at, b.seq LIMIT :limit;

-- fragment: dead_page(queue_condition)
-- Lists dead jobs, newest first, which is why the sort key is negated. :reason selects why they
-- died: one reason code, 0 for all, or REASON_ANY_FAILURE for all but cancellation.
--
-- The index is sorted by reason first. `reasons` therefore finds the distinct codes, and `keys`
-- merges the newest jobs of each selected code. Jobs with other codes are never read.
WITH RECURSIVE reasons (code) AS (
    SELECT min(reason) FROM jobqueue_job WHERE state = {DEAD} AND {queue_condition}
    UNION ALL
    SELECT (SELECT min(reason) FROM jobqueue_job
        WHERE state = {DEAD} AND {queue_condition} AND reason > code)
    FROM reasons WHERE code IS NOT NULL
), keys (rank, time, tiebreaker, seq) AS (
    SELECT 0, -j.died_at, -j.seq, j.seq FROM reasons CROSS JOIN jobqueue_job j ON j.seq IN (
        SELECT seq FROM jobqueue_job
        WHERE state = {DEAD} AND {queue_condition} AND reason = code
            AND (died_at, seq) < (-:after_time, -:after_seq)
            AND (:min_age <= 0 OR died_at <= :now - :min_age)
        ORDER BY died_at DESC, seq DESC LIMIT :limit)
    -- A code is selected by 0, by itself, and, unless it is a cancellation, by REASON_ANY_FAILURE.
    WHERE :reason IN (0, code, iif(code = {REASON_CANCELLED}, 0, {REASON_ANY_FAILURE}))
    ORDER BY 2, 3 LIMIT :limit
) {page}

-- name: list_dead
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
-- params: reason, min_age
{dead_page(queue = :queue)};

-- name: list_dead_in_all_queues
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
-- params: reason, min_age
{dead_page(true)};
