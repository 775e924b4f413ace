-- SPDX-License-Identifier: MIT
--
-- Jobs in readable form, for ad hoc queries. The driver does not use this view. Times are UTC.
-- schema/job.sql explains the columns and the values of state_or_worker.
CREATE OR REPLACE SQL SECURITY INVOKER VIEW jobqueue_jobs AS
SELECT
    CONVERT(j.id USING utf8mb4) COLLATE utf8mb4_bin AS id,
    CONVERT(j.queue USING utf8mb4) COLLATE utf8mb4_bin AS queue,
    CONVERT(j.name USING utf8mb4) COLLATE utf8mb4_bin AS name,
    CASE
        WHEN j.state_or_worker >= {FIRST_WORKER} THEN 'reserved'
        WHEN j.state_or_worker = {STATE_DONE} THEN 'done'
        WHEN j.state_or_worker = {STATE_DEAD} THEN 'dead'
        WHEN j.state_or_worker = {STATE_SUCCESSOR} THEN 'delayed'
        WHEN j.state_or_worker = {STATE_BLOCKED} THEN 'blocked'
        WHEN j.state_or_worker = {STATE_DELAYED} AND j.available_at > {now} THEN 'delayed'
        ELSE 'ready'
    END AS state,
    CONVERT(w.id USING utf8mb4) COLLATE utf8mb4_bin AS reserved_by,
    -- Ranks 0 and 1 are priority 9, ranks 2 and 3 are priority 8, and so on.
    {TOP_PRIORITY} - j.rank DIV 2 AS priority,
    j.version,
    j.failures + j.crashes + 1 AS attempt,
    j.deliveries, j.failures, j.crashes, j.releases, j.stalls, j.fence,
    CAST('1970-01-01' AS DATETIME(3)) + INTERVAL j.enqueued_at * 1000 MICROSECOND AS enqueued_at,
    CAST('1970-01-01' AS DATETIME(3)) + INTERVAL j.available_at * 1000 MICROSECOND AS available_at,
    CAST('1970-01-01' AS DATETIME(3)) + INTERVAL NULLIF(j.died_at, 0) * 1000 MICROSECOND AS died_at,
    CASE j.reason
        WHEN 0 THEN NULL
        -- Expands to a WHEN with the name of each reason for which a job can die.
        {REASON_CASES}
        ELSE CAST(j.reason AS CHAR)
    END AS reason,
    CONVERT(j.unique_key USING utf8mb4) COLLATE utf8mb4_bin AS unique_key,
    -- The group with which the job was pushed. Limits may have added a suffix to the stored name,
    -- or have put a job that had no group into the internal group 0x01.
    CONVERT(NULLIF({group_without_suffix}, X'01') USING utf8mb4) COLLATE utf8mb4_bin AS group_name,
    -- JSON is shown as text, and MessagePack in hexadecimal. In MessagePack, a first byte below
    -- 0x80 is a complete value, so a longer body that starts with one is JSON.
    CASE
        WHEN OCTET_LENGTH(j.body) > 1 AND j.body < X'80'
            THEN CONVERT(j.body USING utf8mb4) COLLATE utf8mb4_bin
        ELSE HEX(j.body)
    END AS payload
FROM jobqueue_job j
LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker
-- Omit the internal queues, which hold the jobs that run `failed` callbacks.
WHERE LEFT(j.queue, 1) <> X'01'
