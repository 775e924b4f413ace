-- SPDX-License-Identifier: MIT
--
-- The coordinator's keys and journal (doc/internals/coordination.md).

-- Values can be large, so they are not stored in the index.
CREATE TABLE jobqueue_kv(
    queue INTEGER NOT NULL,
    key BLOB NOT NULL,
    value BLOB NOT NULL
);
CREATE UNIQUE INDEX jobqueue_kv_queue ON jobqueue_kv(queue, key);

-- `kind` is CHANGE, SHORTFALL or MESSAGE, and determines which columns are used.
CREATE TABLE jobqueue_journal(
    seq INTEGER PRIMARY KEY,
    queue INTEGER NOT NULL,
    kind INTEGER NOT NULL,

    -- CHANGE: a job's `admission` changed, or the job had an `event`, such as dying for a `reason`.
    old_admission INTEGER NOT NULL DEFAULT 0,
    new_admission INTEGER NOT NULL DEFAULT 0,
    event INTEGER NOT NULL DEFAULT 0,
    reason INTEGER NOT NULL DEFAULT 0,

    -- SHORTFALL: the coordinator tried to admit 5 jobs of a group but found only 3, because the
    -- others had been deleted. job_count is then 2. `mark` is how many jobs had joined the group by
    -- then, from which the coordinator corrects its count. A MESSAGE uses it for its time instead.
    job_count INTEGER NOT NULL DEFAULT 0,
    mark INTEGER NOT NULL DEFAULT 0,

    -- The group and the job that the entry is about, and that job's options.
    group_name TEXT,
    job_id TEXT,
    header BLOB,

    -- MESSAGE: a request to the coordinator, such as a signal to deliver to a job. In a CHANGE,
    -- this is the job's result.
    data BLOB
);
CREATE INDEX jobqueue_journal_queue ON jobqueue_journal(queue);
-- Finds the signals that were sent to a job in an application's transaction and await delivery.
CREATE INDEX jobqueue_journal_job ON jobqueue_journal(job_id) WHERE kind = {JOURNAL_MESSAGE};

-- The rest of the journal: how many jobs of each group have become blocked. SQLite has one writer
-- at a time, so sharing a row delays nobody.
CREATE TABLE jobqueue_arrival(
    queue INTEGER NOT NULL,
    group_name TEXT NOT NULL CHECK(length(CAST(group_name AS BLOB)) BETWEEN 1 AND {LANE_MAX}),
    job_count INTEGER NOT NULL CHECK(typeof(job_count) = 'integer' AND job_count < 1 << 47),
    PRIMARY KEY(queue, group_name)
) WITHOUT ROWID;

CREATE TRIGGER jobqueue_job_blocked AFTER INSERT ON jobqueue_blocked
BEGIN
    INSERT INTO jobqueue_arrival(queue, group_name, job_count) VALUES(new.queue, new.group_name, 1)
    ON CONFLICT(queue, group_name) DO UPDATE SET job_count = job_count + 1;
END;
