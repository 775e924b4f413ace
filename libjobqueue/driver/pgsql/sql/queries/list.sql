-- SPDX-License-Identifier: MIT
--
-- A listing first finds the sort keys of a page. job_info() then reads those jobs.

-- name: find_jobs
-- params: ids, queue, omits_large
SELECT * FROM @.job_info(
    seqs => @.find_seqs(:ids, :queue),
    ranks => NULL,
    times => NULL,
    keys_only => false,
    omits_large => :omits_large,
    now_ms => @.now_ms());

-- name: list_jobs
-- params: state, queue, limit, after_rank, after_time, after_seq, reason, min_age, keys_only
-- params: omits_large
SELECT info.*
FROM @.now_ms() now_ms,
    LATERAL (
        SELECT
            pg_catalog.array_agg(key_seq) AS seqs,
            pg_catalog.array_agg(key_rank) AS ranks,
            pg_catalog.array_agg(key_time) AS times
        FROM @.list_jobs(
            :state, :queue, :limit, :after_rank, :after_time, :after_seq, :reason, :min_age, now_ms)
    ) page,
    @.job_info(page.seqs, page.ranks, page.times, :keys_only, :omits_large, now_ms) info
ORDER BY key_rank, key_time, key_seq;

-- name: list_blocked
-- params: queue, limit, after_place, after_time, after_seq, after_group, group, keys_only
-- params: omits_large
SELECT info.*
FROM (
        SELECT
            pg_catalog.array_agg(key_seq) AS seqs,
            pg_catalog.array_agg(key_rank) AS ranks,
            pg_catalog.array_agg(key_time) AS times
        FROM @.list_blocked(
            :queue, :limit, :after_place, :after_time, :after_seq, :after_group, :group)
    ) page,
    @.job_info(page.seqs, page.ranks, page.times, :keys_only, :omits_large, @.now_ms()) info
ORDER BY group_name, key_rank, key_time, key_seq;
