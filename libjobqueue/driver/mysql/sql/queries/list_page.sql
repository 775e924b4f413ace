-- SPDX-License-Identifier: MIT
--
-- The clauses that all job listings share. list.c puts them together like this:
--
--     <page_select*> FROM (<*_keys>) page <page_join> <page_order*>
--
-- All parts share one list of parameters, so they may declare unused ones.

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
-- params: server_start
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = page.seq
LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker AND {lease_expiry(w)} > {now}

-- name: page_order
-- A subquery with UNION ALL yields up to :limit jobs from each branch, so the limit applies again.
-- params: server_start, queue, limit
ORDER BY sort_rank, sort_time, sort_seq LIMIT :limit

-- name: page_order_by_group
-- For blocked jobs. Their subquery has no UNION.
ORDER BY j.group_name, sort_rank, sort_time, sort_seq
