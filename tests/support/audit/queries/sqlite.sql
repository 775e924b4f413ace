-- SPDX-License-Identifier: MIT
--
-- Lists the jobs of a queue and the rows that record their states. ../drivers.h has the columns.

-- fragment: in_queue(row)
{row}.queue = (SELECT id FROM jobqueue_queue WHERE name = :queue)

-- fragment: entries(table, state, agrees)
SELECT e.seq, j.id, 1 << {state}, j.queue = e.queue AND {agrees}, false
FROM {table} e LEFT JOIN jobqueue_job j ON j.seq = e.seq
WHERE {in_queue(e)}

-- name: audit
-- A successor has no entry. It counts as delayed while another job owns its unique key.
-- params: queue
SELECT j.seq, j.id, (j.state <> {LIVE}) << j.state, true, false
FROM jobqueue_job j WHERE {in_queue(j)}
UNION ALL
SELECT j.seq, j.id, 1 << {DELAYED}, true, false
FROM jobqueue_job j
WHERE {in_queue(j)} AND {is_successor(j)} AND EXISTS ({key_owner(j.queue, j.unique_key)})
UNION ALL
{entries(jobqueue_ready, {READY}, j.rank = e.rank AND j.available_at = e.available_at)}
UNION ALL
{entries(jobqueue_rescued, {READY}, j.rank = e.rank AND j.available_at = e.available_at)}
UNION ALL
{entries(jobqueue_delayed, {DELAYED}, j.rank = e.rank AND j.available_at = e.due)}
UNION ALL
SELECT e.seq, j.id, 1 << {BLOCKED}, {is_blocked_entry(e, j)}, false
FROM jobqueue_blocked e LEFT JOIN jobqueue_job j ON j.seq = e.seq
WHERE {in_queue(e)}
UNION ALL
SELECT e.seq, j.id, 1 << {RESERVED}, j.queue = e.queue, w.key IS NULL
FROM jobqueue_reserved e
LEFT JOIN jobqueue_job j ON j.seq = e.seq
LEFT JOIN jobqueue_worker w ON w.key = e.worker
WHERE {in_queue(e)}
UNION ALL
SELECT e.seq, j.id, 0, j.queue = e.queue AND j.has_attachments, false
FROM jobqueue_attachment e LEFT JOIN jobqueue_job j ON j.seq = e.seq
WHERE {in_queue(e)}
ORDER BY 1;
