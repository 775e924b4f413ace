-- SPDX-License-Identifier: MIT
--
-- The queries with which an idle worker polls for work (see wait.c).
--
-- Work is a ready job, or a round: one run of the coordinator, which applies limits and fires
-- schedules. A queue needs a round when its timer (wake_at) is due, when its limits would let a
-- blocked job run (the flag QUEUE_HAS_RUNNABLE), or when it has unprocessed job events (in
-- jobqueue_journal and jobqueue_arrival). A queue is claimed while another worker runs its round.

-- name: get_data_version
-- Changes when another connection commits.
PRAGMA data_version;

-- name: poll_queue
-- Checks for work, the next due time, and the control version (a counter of pauses, restarts and
-- cancel requests). As one statement, it needs only one read transaction. Work is a ready job
-- (including one rescued from a dead worker), or with :include_coordinator a reason to run the
-- coordinator. next_round is the time of its next timer.
-- params: queue_name, include_coordinator, now
SELECT (
        SELECT EXISTS (SELECT 1 FROM jobqueue_ready WHERE queue = q.id)
            OR EXISTS (SELECT 1 FROM jobqueue_rescued WHERE queue = q.id)
            OR CASE WHEN :include_coordinator AND NOT {is_claimed(q)} THEN
                q.wake_at BETWEEN 1 AND :now OR q.flags & {QUEUE_HAS_RUNNABLE} OR {has_journal(q)}
            ELSE false END
        FROM jobqueue_queue q WHERE q.name = :queue_name
    ) AS has_work,
    (SELECT due FROM jobqueue_delayed ORDER BY due LIMIT 1) AS next_due,
    {control_version},
    (
        SELECT q.wake_at FROM jobqueue_queue q
        WHERE :include_coordinator AND q.name = :queue_name AND q.wake_at > :now
    ) AS next_round;

-- fragment: queues_in(table)
-- Defines in_TABLE, the distinct queues that have rows in the table. Unlike SELECT DISTINCT, the
-- recursion is certain to read only one index entry for each queue.
in_{table} (id) AS (
    SELECT min(queue) FROM jobqueue_{table}
    UNION ALL
    SELECT (SELECT min(queue) FROM jobqueue_{table} WHERE queue > previous.id)
    FROM in_{table} previous WHERE previous.id IS NOT NULL)

-- fragment: claimed_for
-- The milliseconds until another worker's claim on the queue q ends, or 0.
CASE WHEN {is_claimed(q)} THEN q.claimed_until - :now ELSE 0 END

-- fragment: round_at
-- The time at which the queue needs a round, or 0 for never. `flags & 1` tests QUEUE_HAS_RUNNABLE,
-- and the timestamp 1 means that the round is due already. This must be exactly the expression of
-- the index jobqueue_queue_round.
CASE WHEN flags & 1 THEN 1 ELSE wake_at END

-- name: find_work
-- Finds all queues that have work within :ahead milliseconds, without visiting the idle ones. A row
-- has the queue's name, the time until the work is due, and the time until the claim ends.
-- params: now, ahead
WITH RECURSIVE {queues_in(ready)}, {queues_in(rescued)}, {queues_in(journal)}, {queues_in(arrival)}
SELECT q.name, 0, 0 FROM in_ready CROSS JOIN jobqueue_queue q USING (id)
UNION ALL
SELECT q.name, 0, 0 FROM in_rescued CROSS JOIN jobqueue_queue q USING (id)
UNION ALL
SELECT q.name, 0, {claimed_for} FROM in_journal CROSS JOIN jobqueue_queue q USING (id)
UNION ALL
SELECT q.name, 0, {claimed_for} FROM in_arrival CROSS JOIN jobqueue_queue q USING (id)
UNION ALL
SELECT q.name, {round_at} - :now, {claimed_for} FROM jobqueue_queue q
WHERE {round_at} BETWEEN 1 AND :now + :ahead;

-- name: is_job_live
-- Returns a row if the job is neither done nor dead.
-- params: id
SELECT 1 FROM jobqueue_job WHERE id = :id AND state = {LIVE};
