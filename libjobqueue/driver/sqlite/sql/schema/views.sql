-- SPDX-License-Identifier: MIT
--
-- Views for reading. Each is dropped first, because tools that drop all tables, such as Laravel's
-- migrate:fresh, can leave views behind.
--
-- The seemingly redundant `key_state <> {KEY_RELEASED}` lets SQLite use the partial index on the
-- unique key.

-- The version of the schema. It is a view rather than a row, so that it survives truncation and
-- schema-only dumps.
DROP VIEW IF EXISTS jobqueue_schema_version;
CREATE VIEW jobqueue_schema_version AS
SELECT 1 AS version, 1 AS compatible_version;

-- The current time in milliseconds since 1970. It does not change during a statement.
DROP VIEW IF EXISTS jobqueue_clock;
CREATE VIEW jobqueue_clock AS
-- %s is whole seconds. %f is SS.SSS, so its milliseconds start at the fourth character.
SELECT CAST(strftime('%s', 'now') AS INTEGER) * 1000
    + CAST(substr(strftime('%f', 'now'), 4) AS INTEGER) AS now;

-- Jobs in readable form, for ad hoc queries. The internal jobs that run failure hooks are left out.
DROP VIEW IF EXISTS jobqueue_jobs;
CREATE VIEW jobqueue_jobs AS
SELECT j.id,
    q.name AS queue,
    j.name,
    CASE
        WHEN j.state = {DONE} THEN 'done'
        WHEN j.state = {DEAD} THEN 'dead'
        WHEN r.seq IS NOT NULL THEN 'reserved'
        WHEN j.key_state = {KEY_AWAITED} THEN 'delayed'
        WHEN j.available_at > (SELECT now FROM jobqueue_clock) AND EXISTS(
            SELECT 1 FROM jobqueue_delayed d WHERE d.due = j.available_at AND d.seq = j.seq
        ) THEN 'delayed'
        WHEN j.group_name IS NOT NULL AND NOT j.admission & {ADMISSION_ADMITTED} THEN 'blocked'
        ELSE 'ready'
    END AS state,
    w.id AS reserved_by,
    -- `rank` is the sort key, lowest first. Each priority has two ranks.
    {TOP_PRIORITY} - j.rank / 2 AS priority,
    j.version,
    j.failures + j.crashes + 1 AS attempt,
    -- The stored count does not include the current reservation, so add 1 if there is one.
    j.deliveries + (r.seq IS NOT NULL) AS deliveries,
    j.failures,
    j.crashes,
    j.releases,
    j.suspensions,
    j.stalls,
    j.fence + (r.seq IS NOT NULL) AS fence,
    strftime('%Y-%m-%d %H:%M:%f', j.enqueued_at / 1000.0, 'unixepoch') AS enqueued_at,
    strftime('%Y-%m-%d %H:%M:%f', j.available_at / 1000.0, 'unixepoch') AS available_at,
    strftime('%Y-%m-%d %H:%M:%f', j.died_at / 1000.0, 'unixepoch') AS died_at,
    CASE j.reason
        WHEN 0 THEN NULL
        -- WHEN code THEN 'name', for each reason why a job can be dead.
        {REASON_CASES}
        ELSE CAST(j.reason AS TEXT)
    END AS reason,
    j.unique_key,
    -- The group as it was pushed. char(1) is the coordinator's default group.
    nullif({group_without_suffix}, char(1)) AS group_name,
    -- JSON is shown as text, and MessagePack in hexadecimal. A longer body that starts with an
    -- ASCII byte must be JSON, because in MessagePack such a byte is a complete value.
    CASE WHEN length(j.body) > 1 AND j.body < x'80' THEN CAST(j.body AS TEXT) ELSE hex(j.body) END
        AS payload
FROM jobqueue_job j
JOIN jobqueue_queue q ON q.id = j.queue
LEFT JOIN jobqueue_reserved r ON r.seq = j.seq AND j.state = {LIVE}
LEFT JOIN jobqueue_worker w ON w.key = r.worker
-- The names of internal queues start with char(1).
WHERE substr(q.name, 1, 1) <> char(1);

-- The number of jobs that count against each queue's capacity.
DROP VIEW IF EXISTS jobqueue_size;
CREATE VIEW jobqueue_size AS
SELECT q.id AS queue,
    (SELECT count(*) FROM jobqueue_ready WHERE queue = q.id)
    + (SELECT count(*) FROM jobqueue_rescued WHERE queue = q.id)
    + (SELECT count(*) FROM jobqueue_delayed WHERE queue = q.id)
    + (SELECT count(*) FROM jobqueue_blocked WHERE queue = q.id)
    + (SELECT count(*) FROM jobqueue_worker w
       CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = q.id)
    + (SELECT count(*) FROM jobqueue_job
       WHERE queue = q.id
           AND state = {DEAD}
           AND reason <> {REASON_CANCELLED})
    + (SELECT count(*) FROM jobqueue_job
       WHERE queue = q.id
           AND unique_key IS NOT NULL
           AND state = {LIVE}
           AND key_state <> {KEY_RELEASED}
           AND key_state = {KEY_AWAITED}) AS size
FROM jobqueue_queue q;
