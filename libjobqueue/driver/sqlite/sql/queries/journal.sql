-- SPDX-License-Identifier: MIT
--
-- Blocked jobs, and each queue's journal, a log of job events. The library's coordinator reads the
-- journal to apply limits and advance batches (doc/internals/coordination.md):
--
-- 1. A job that has a group, such as a customer, is blocked instead of ready. A trigger counts it
--    as an "arrival" of that group, in jobqueue_arrival.
-- 2. The coordinator "admits" the job when the limits allow it. The job becomes ready, and gets the
--    flag ADMITTED in `admission`, a bit mask of JOBQ_ADMISSION_*.
-- 3. When the job ends, its flags are cleared. A journal entry reports the old and the new flags,
--    so that the coordinator can admit the next job of the group.
--
-- `seq` is a primary key, and `rank` is the priority as a sort key.

-- ---- reporting a job's changes (step 3) --------------------------------------------------------

-- fragment: new_admission
-- The job's flags after a change that clears all but :kept_flags and sets :added_flags. For
-- example, a job that ends keeps none. A job that starts under a rate limit keeps all, and gains
-- STARTED. A job without flags does not count against any limit, and gains none.
(admission & :kept_flags) | iif(admission, :added_flags, 0)

-- name: insert_change
-- Writes one journal entry about a job, if either of these is true:
-- - Its flags are about to change. The limits need old_admission and new_admission.
-- - It belongs to a batch or chain (`journaled` is 1), which must learn of an :event such as
--   JOB_EVENT_DEAD (0 means no event). This is the test `journaled AND :event`. If it is false, the
--   last five columns are 0 or NULL. :data is the result of a job that has succeeded.
-- params: seq, kept_flags, added_flags, event, data
INSERT INTO jobqueue_journal (
    queue, kind, group_name, old_admission, new_admission, event, reason, job_id, header, data
)
SELECT queue, {JOURNAL_CHANGE}, group_name, admission, {new_admission}, journaled * :event,
    iif(journaled AND :event = {JOB_EVENT_DEAD}, reason, 0), iif(journaled AND :event, id, NULL),
    iif(journaled AND :event, header, NULL), iif(journaled AND :event, :data, NULL)
FROM jobqueue_job
WHERE seq = :seq AND state <> {DONE} AND (admission <> ({new_admission}) OR (journaled AND :event));

-- name: set_admission
-- Makes the change of flags that insert_change has reported.
-- params: seq, kept_flags, added_flags
UPDATE jobqueue_job SET admission = {new_admission} WHERE seq = :seq AND admission <> 0;

-- ---- blocking (step 1) -------------------------------------------------------------------------

-- name: keep_group_order
-- Keeps new jobs from overtaking their group after the system clock was set back. If a job was
-- blocked at 10:05 and the clock now says 10:00, new jobs of its group and rank also get 10:05. The
-- fragment (common.sql) returns that future time. Normally it is NULL, and nothing is updated.
-- params: first_seq, last_seq, now
UPDATE jobqueue_job SET available_at = {latest_future_time_in_group(jobqueue_job, :now)}
WHERE seq BETWEEN :first_seq AND :last_seq
    AND available_at < {latest_future_time_in_group(jobqueue_job, :now)};

-- name: block_job
-- Makes a job wait for its limits. If it had been admitted before, it goes ahead of its whole
-- group: subtracting RANKS, the number of possible ranks, makes its rank negative.
-- params: seq
INSERT OR IGNORE INTO jobqueue_blocked (queue, group_name, rank, available_at, seq)
SELECT queue, group_name, rank - iif(admission, {RANKS}, 0), available_at, seq
FROM jobqueue_job WHERE seq = :seq;

-- ---- admitting (step 2) ------------------------------------------------------------------------

-- name: first_blocked
-- params: queue, group_name
SELECT rank, available_at, seq FROM jobqueue_blocked
WHERE queue = :queue AND group_name = :group_name
ORDER BY rank, available_at, seq LIMIT 1;

-- name: delete_blocked
-- params: queue, group_name, rank, available_at, seq
DELETE FROM jobqueue_blocked
WHERE queue = :queue AND group_name = :group_name AND rank = :rank
    AND available_at = :available_at AND seq = :seq;

-- name: admit_job
-- Admits the job that first_blocked has returned. Each priority has two ranks, such as 18 and 19,
-- of which the lower runs first. Jobs are pushed with the odd one. `rank & ~1` gives this job the
-- even one, because it has already waited for its turn.
--
-- The conditions after `seq` verify that this is still the blocked job, whose row may have been
-- deleted by hand. WATCHED is the only flag that a blocked job can have.
-- params: queue, group_name, rank, available_at, seq, flags, now
UPDATE jobqueue_job SET admission = :flags, rank = rank & ~1, available_at = :now
WHERE seq = :seq AND queue = :queue AND group_name = :group_name AND available_at = :available_at
    AND state = {LIVE} AND admission IN (0, {ADMISSION_WATCHED});

-- name: insert_shortfall
-- Corrects the coordinator's count of admitted jobs. If it asks to admit 5 jobs, but 2 of them have
-- been deleted meanwhile, this entry has a :job_count of 2. :flags and :mark are copied from that
-- request, and only the coordinator interprets them.
-- params: queue, group_name, flags, job_count, mark
INSERT INTO jobqueue_journal (queue, kind, group_name, old_admission, job_count, mark)
VALUES (:queue, {JOURNAL_SHORTFALL}, :group_name, :flags, :job_count, :mark);

-- ---- the coordinator's access to the journal ---------------------------------------------------

-- name: insert_message
-- Appends opaque data for the coordinator's next run.
-- params: queue, data
INSERT INTO jobqueue_journal (queue, kind, data) VALUES (:queue, {JOURNAL_MESSAGE}, :data);

-- name: get_journal
-- params: queue, limit
SELECT seq, kind, group_name, old_admission, new_admission, event, reason, job_count, mark, job_id,
    header, data
FROM jobqueue_journal WHERE queue = :queue ORDER BY seq LIMIT :limit;

-- name: get_arrivals
-- Returns the number of newly blocked jobs of each group. Zeros and NULLs pad the rows to the
-- columns of get_journal.
-- params: queue, limit, after_group
SELECT 0, {JOURNAL_ARRIVAL}, group_name, 0, 0, 0, 0, job_count, 0, NULL, NULL, NULL
FROM jobqueue_arrival WHERE queue = :queue AND group_name > ifnull(:after_group, '')
ORDER BY group_name LIMIT :limit;

-- name: delete_journal_entry
-- params: queue, seq
DELETE FROM jobqueue_journal WHERE seq = :seq AND queue = :queue;

-- name: delete_arrival
-- The coordinator has processed :job_count arrivals. If more have been counted since, this deletes
-- nothing, and the caller runs reduce_arrival.
-- params: queue, group_name, job_count
DELETE FROM jobqueue_arrival
WHERE queue = :queue AND group_name = :group_name AND job_count <= :job_count;

-- name: reduce_arrival
-- params: queue, group_name, job_count
UPDATE jobqueue_arrival SET job_count = job_count - :job_count
WHERE queue = :queue AND group_name = :group_name;
