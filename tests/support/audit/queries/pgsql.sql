-- SPDX-License-Identifier: MIT
--
-- Lists the jobs of a queue and the rows that record their states. ../drivers.h has the columns.

-- fragment: entries(table)
@.{table} e LEFT JOIN @.job j ON j.seq = e.seq WHERE e.queue = :queue

-- fragment: is_waiting_at(time, successor)
j.queue = e.queue AND j.available_at = {time} AND @.is_successor(j.predecessor) = {successor}

-- name: audit
-- A delayed job that waits for a unique key needs a predecessor that will pass the key on.
-- params: queue
SELECT j.seq, j.id, CASE WHEN j.state = {LIVE} THEN 0 ELSE 1 << j.state END, true, false
FROM @.job j WHERE j.queue = :queue
UNION ALL
SELECT e.seq, j.id, 1 << {READY}, {is_waiting_at(e.available_at, false)} AND j.rank = e.rank, false
FROM {entries(ready)}
UNION ALL
SELECT e.seq, j.id, 1 << {READY}, {is_waiting_at(e.available_at, false)} AND j.rank = e.rank, false
FROM {entries(rescued)}
UNION ALL
SELECT e.seq, j.id, 1 << {DELAYED},
    {is_waiting_at(e.due, e.is_successor)} AND j.rank = e.rank AND (NOT e.is_successor OR (
        SELECT p.state = {LIVE} AND p.predecessor IS NULL AND p.successor = j.seq
        FROM @.job p WHERE p.seq = j.predecessor)),
    false
FROM {entries(delayed)}
UNION ALL
SELECT e.seq, j.id, 1 << {BLOCKED},
    {is_waiting_at(e.available_at, false)} AND e.place IN (j.rank, j.rank - {RANKS})
        AND j.group_name = e.group_name,
    false
FROM {entries(blocked)}
UNION ALL
SELECT e.seq, j.id, 1 << {RESERVED}, j.queue = e.queue,
    NOT EXISTS (SELECT FROM @.worker w WHERE w.key = e.worker)
FROM {entries(reserved)}
UNION ALL
SELECT e.seq, j.id, 0, j.queue = e.queue, false
FROM {entries(attachment)}
ORDER BY 1;
