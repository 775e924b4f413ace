-- SPDX-License-Identifier: MIT
--
-- Optional data that belongs to a job.

-- The job's last error.
CREATE TABLE jobqueue_error(
    seq INTEGER PRIMARY KEY,
    error BLOB NOT NULL
);

-- The job's earlier attempts.
CREATE TABLE jobqueue_history(
    seq INTEGER NOT NULL,
    position INTEGER NOT NULL,
    entry BLOB NOT NULL,
    PRIMARY KEY(seq, position)
) WITHOUT ROWID;

-- The progress of a running job, or the result of a finished one.
CREATE TABLE jobqueue_result(
    seq INTEGER PRIMARY KEY,
    result BLOB NOT NULL
);

-- Values can be large, so they are not stored in the index.
CREATE TABLE jobqueue_attachment(
    queue INTEGER NOT NULL,
    seq INTEGER NOT NULL CHECK(typeof(seq) = 'integer'),
    key BLOB NOT NULL,
    value BLOB NOT NULL
);
CREATE UNIQUE INDEX jobqueue_attachment_job ON jobqueue_attachment(queue, seq, key);
