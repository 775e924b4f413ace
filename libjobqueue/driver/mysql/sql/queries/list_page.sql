-- SPDX-License-Identifier: MIT
--
-- The clauses that all job listings share. list.c puts them together like this:
--
--     <page_select*> FROM (<*_keys>) page <page_join> <page_order*>
--
-- The subquery is from list.sql, list_blocked.sql or list_dead.sql. For each job of the page, it
-- yields the primary key (seq) and the sort key (sort_rank, sort_time, sort_seq). These clauses add
-- the job's columns. All parts share one list of parameters, so they may declare unused ones.
--
-- {x} inserts a constant or a fragment of SQL. common.sql explains the notation.

-- include: find.sql

-- name: page_select
-- params: server_start
SELECT {all_columns}, sort_rank, sort_time, sort_seq

-- name: page_select_without_large
-- params: server_start
SELECT {columns_without_large}, sort_rank, sort_time, sort_seq

-- name: page_select_without_payload
-- params: server_start
SELECT {columns_without_payload}, sort_rank, sort_time, sort_seq

-- name: page_join
-- `w` is NULL unless a worker with a valid lease has reserved the job. lease_expiry uses
-- :server_start, because workers get time to reconnect after a server restart.
-- params: server_start
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = page.seq
LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker AND {lease_expiry(w)} > {now}

-- name: page_order
-- A subquery with UNION ALL yields up to :limit jobs from each branch, so the limit applies again.
-- params: server_start, queue, limit
ORDER BY sort_rank, sort_time, sort_seq LIMIT :limit

-- name: page_order_by_group
-- For the jobs that wait for a rate or concurrency limit. Their subquery has no UNION.
ORDER BY j.group_name, sort_rank, sort_time, sort_seq
