-- SPDX-License-Identifier: MIT
--
-- Counts jobs and lists queues. Each query calls a stored function in ../functions/.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: now
SELECT @.now_ms();

-- name: count_jobs
-- params: queue
SELECT * FROM @.queue_counts(:queue);

-- name: list_queues
SELECT * FROM @.list_queues();

-- name: count_backlog
-- Counts one page of a queue's unfinished jobs. :part is the table to count, such as 'ready', and
-- :after_* is the cursor that the previous page has returned.
-- params: queue, part, limit, after_group, after_rank, after_time, after_seq
SELECT * FROM @.count_backlog(
    :queue, :part, :limit, :after_group, :after_rank, :after_time, :after_seq);

-- name: deferred_queues
-- Lists the queues in which applications' transactions have left pushes or signals to be applied.
SELECT * FROM @.deferred_queues();
