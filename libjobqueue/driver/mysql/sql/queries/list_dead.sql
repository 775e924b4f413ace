-- SPDX-License-Identifier: MIT
--
-- Lists dead jobs, which have failed for good or were cancelled. Each query is a FROM clause, which
-- list.c appends to a SELECT clause of list.sql. It yields the next :limit jobs with their sort
-- keys (sort_*). The "cursor" (:after_*) is the sort key of the previous page's last job. `seq` is
-- a job's primary key.
--
-- {x} inserts a constant or a fragment of this file, an included file or common.sql, which explains
-- the notation.

-- include: find.sql
-- include: list.sql

-- fragment: dead(index, condition, time)
-- Selects a page of dead jobs. `time` is the column by which `index` sorts dead jobs. The sort key
-- is negated to list the newest job first.
--
-- The filter :reason is one reason, 0 for all jobs, or REASON_ANY_FAILURE for all but the cancelled
-- ones. The IN list has the values of that filter which select the row.
(SELECT seq, 0 AS sort_rank, -died_at AS sort_time, -seq AS sort_seq
 FROM jobqueue_job FORCE INDEX ({index})
 WHERE {condition}
    AND :reason IN (0, reason, IF(reason = {REASON_CANCELLED}, 0, {REASON_ANY_FAILURE}))
    AND ({time} < -:after_time OR ({time} = -:after_time AND seq < -:after_seq))
    AND (:min_age = 0 OR {time} <= {now} - :min_age)
 ORDER BY {time} DESC, seq DESC LIMIT :limit)

-- name: page_from_dead
-- The index begins with (queue, category, died_at). The first branch reads failed jobs, which share
-- CATEGORY_OTHER with live jobs (died_at = 0). The second reads cancelled jobs. The conditions on
-- :reason skip a branch that cannot match.
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
FROM (
    {dead(jobqueue_job_queue, :reason <> {REASON_CANCELLED}
        AND queue = :queue AND category = {CATEGORY_OTHER} AND died_at > 0, died_at)}
    UNION ALL
    {dead(jobqueue_job_queue, :reason IN (0, {REASON_CANCELLED})
        AND queue = :queue AND category = {CATEGORY_CANCELLED}, died_at)}
) page {join_page_jobs};

-- name: page_from_dead_in_all_queues
-- The same two branches on an index that spans all queues: (due_state, due). For a dead job, `due`
-- is when it died, and due_state tells failed from cancelled jobs.
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
FROM (
    {dead(jobqueue_job_due, :reason <> {REASON_CANCELLED} AND due_state = {STATE_DEAD}, due)}
    UNION ALL
    {dead(jobqueue_job_due, :reason IN (0, {REASON_CANCELLED}) AND due_state = {DUE_CANCELLED},
        due)}
) page {join_page_jobs};
