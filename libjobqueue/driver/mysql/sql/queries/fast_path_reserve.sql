-- SPDX-License-Identifier: MIT
--
-- For each queue, a SELECT locks jobs and sends them to the client. One UPDATE then assigns them
-- all to the worker.
--
-- The UPDATE cannot repeat the SELECT, which could find different jobs. The SELECT therefore notes
-- the primary keys (seq) of the jobs that it chooses, and the total size of their bodies, in two
-- session variables. With a :max_bytes of 1000:
--
--     seq  body size  chosen  @jobqueue_seqs  @jobqueue_bytes
--     17   600        yes     ",17"           600
--     18   600        yes     ",17,18"        1200
--     19   600        no      ",17,18"        1200

-- fragment: set_no_jobs_chosen
@jobqueue_seqs = '',
@jobqueue_bytes = 0

-- fragment: has_chosen_jobs
@jobqueue_seqs <> ''

-- fragment: is_below_max_bytes
@jobqueue_bytes < :max_bytes

-- fragment: choose_this_job
-- Adds the current row to both variables, and is always true. The comparisons only turn the two
-- assignments into one expression.
LENGTH(@jobqueue_seqs := CONCAT(@jobqueue_seqs, ',', seq)) > 0
AND (@jobqueue_bytes := @jobqueue_bytes + IFNULL(OCTET_LENGTH(body), 0)) >= 0

-- fragment: choose_and_send_jobs(queue, queue_index, limit)
-- The compound statement may run with a lock timeout of 0. MariaDB would then fail the commit if
-- SKIP LOCKED has skipped a row, so this SELECT has a timeout of its own.
SET STATEMENT innodb_lock_wait_timeout = 1 FOR
SELECT {job_columns_before_body},
    IF({is_below_max_bytes}, body, NULL),
    OCTET_LENGTH(body),
    IF({is_below_max_bytes}, {choose_this_job}, 0), -- whether the job is chosen
    {queue_index} -- tells the client which of its queues the job is from
-- As in reserve.sql, scan the index without locks, and then lock each job that is still ready.
FROM ({scan_queue({STATE_READY}, {queue})}) seen
STRAIGHT_JOIN jobqueue_job FORCE INDEX (PRIMARY)
    ON seq = seen_seq
    AND state_or_worker = {STATE_READY}
    AND queue = seen_queue
ORDER BY seen_rank, seen_at, seen_seq
LIMIT {limit}
FOR UPDATE SKIP LOCKED

-- fragment: reserve_chosen_jobs(worker)
UPDATE JSON_TABLE(
    CONCAT('[', SUBSTRING(@jobqueue_seqs, 2), ']'), -- ",17,18" becomes the array [17,18]
    '$[*]' COLUMNS (seq BIGINT PATH '$')
) chosen
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = chosen.seq
SET j.state_or_worker = {worker},
    j.nonce = :nonce_base + j.seq,
    j.fence = {plus_one(j.fence)},
    j.deliveries = {plus_one(j.deliveries)}
