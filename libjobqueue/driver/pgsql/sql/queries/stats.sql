-- SPDX-License-Identifier: MIT

-- name: now
SELECT @.now_ms();

-- name: count_jobs
-- params: queue
SELECT * FROM @.queue_counts(:queue);

-- name: list_queues
SELECT * FROM @.list_queues();

-- name: count_backlog
-- params: queue, part, limit, after_group, after_rank, after_time, after_seq
SELECT * FROM @.count_backlog(
    :queue, :part, :limit, :after_group, :after_rank, :after_time, :after_seq);

-- name: deferred_queues
SELECT * FROM @.deferred_queues();
