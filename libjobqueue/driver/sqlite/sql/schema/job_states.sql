-- SPDX-License-Identifier: MIT
--
-- One table for each state of an unfinished job. Such a job has an index entry in exactly one of
-- them, unless it is a successor. Reserving a job therefore never rewrites its row in jobqueue_job,
-- which contains the payload.

CREATE TABLE jobqueue_ready(
    queue INTEGER NOT NULL,
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    available_at INTEGER NOT NULL CHECK(typeof(available_at) = 'integer'),
    seq INTEGER NOT NULL,
    PRIMARY KEY(queue, rank, available_at, seq)
) WITHOUT ROWID;

-- Ready jobs that were rescued from an expired worker. Workers limit how many they reserve at once.
CREATE TABLE jobqueue_rescued(
    queue INTEGER NOT NULL,
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    available_at INTEGER NOT NULL CHECK(typeof(available_at) = 'integer'),
    seq INTEGER NOT NULL,
    PRIMARY KEY(queue, rank, available_at, seq)
) WITHOUT ROWID;

CREATE TABLE jobqueue_delayed(
    due INTEGER NOT NULL CHECK(typeof(due) = 'integer'),
    seq INTEGER NOT NULL,
    queue INTEGER NOT NULL,
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    PRIMARY KEY(due, seq)
) WITHOUT ROWID;
CREATE INDEX jobqueue_delayed_queue ON jobqueue_delayed(queue, due, seq, rank);

CREATE TABLE jobqueue_blocked(
    queue INTEGER NOT NULL,
    -- The lane. LANE_MAX includes its suffix.
    group_name TEXT NOT NULL CHECK(length(CAST(group_name AS BLOB)) BETWEEN 1 AND {LANE_MAX}),
    -- To put a job ahead of every priority in its group, the number of possible ranks (RANKS) is
    -- subtracted from its rank.
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    available_at INTEGER NOT NULL CHECK(typeof(available_at) = 'integer'),
    seq INTEGER NOT NULL,
    PRIMARY KEY(queue, group_name, rank, available_at, seq)
) WITHOUT ROWID;

CREATE TABLE jobqueue_reserved(
    seq INTEGER PRIMARY KEY,
    worker INTEGER NOT NULL,
    queue INTEGER NOT NULL,
    nonce INTEGER NOT NULL
);
CREATE INDEX jobqueue_reserved_worker ON jobqueue_reserved(worker, queue);
