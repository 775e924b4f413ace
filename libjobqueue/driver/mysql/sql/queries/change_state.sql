-- SPDX-License-Identifier: MIT
--
-- The assignments that the driver's UPDATE statements share when they change a job's state, which
-- is in the column state_or_worker. MySQL assigns from left to right, so each assignment sees the
-- results of those before it. For example, this ends a job's delay:
--
--     SET state_or_worker = {ready_or_blocked}, {set_state_dependent_columns}
--
-- A job in a group, such as the tenant "acme", is "blocked" until the group's rate and concurrency
-- limits "admit" it. Its `admission` is nonzero for as long as it then counts against them.
--
-- {x} inserts a constant or a fragment of SQL. common.sql explains the notation.

-- fragment: ready_or_blocked
-- The state of a job that is due.
IF(group_name IS NULL, {STATE_READY}, {STATE_BLOCKED})

-- fragment: set_state_dependent_columns
-- Must follow an assignment that makes a job delayed, ready or blocked. If the job has a group, the
-- caller must also report the change to its limits (journal.c).
--
-- Maintenance finds delayed jobs with the index on (due_state, due). It ignores a `due` of NULL.
due = IF(state_or_worker = {STATE_DELAYED}, available_at, NULL),
due_state = {STATE_DELAYED},
-- block_key sorts blocked jobs by group. It is normally "acme\0". A job that was admitted and is
-- now blocked again gets "acme", so that it sorts ahead of the rest of its group.
block_key = IF(state_or_worker = {STATE_BLOCKED},
    CONCAT(group_name, IF(admission, X'', X'00')),
    X''),
admission = IF(state_or_worker = {STATE_BLOCKED}, 0, admission),
`rank` = {unadmitted_rank} -- it no longer goes ahead of other jobs of its priority

-- fragment: set_dead(retention)
-- Marks a job as failed for good, or as cancelled. A retention of 0 keeps the job forever.
-- Otherwise the caller must also schedule its deletion with expiry_add.
reason = IF(cancel, {REASON_CANCELLED}, :reason), -- a pending cancel request overrides :reason
state_or_worker = {STATE_DEAD},
key_state = NULL, -- releases its unique key
rescued = 0,
cancel = 0,
admission = 0,
block_key = X'',
awaited = NULL,
-- For the index that lists the dead jobs of one queue:
category = IF(reason = {REASON_CANCELLED}, {CATEGORY_CANCELLED}, {CATEGORY_OTHER}),
died_at = {now},
-- For the index that lists those of all queues:
due = {now},
due_state = IF(reason = {REASON_CANCELLED}, {DUE_CANCELLED}, {STATE_DEAD}),
keep_until = IF({retention} > 0, {now} + {retention}, NULL)

-- fragment: set_never_attempted
-- Lets a job start over, with all its tries.
deadline_base = {now},      -- relative deadlines are measured from this time
deliveries = 0,
failures = 0,
crashes = 0,
releases = 0,
stalls = 0,                 -- reservations that expired before the job started
snoozes = 0,                -- postponements because a worker had no handler for it
snoozed_since = 0,
snoozed_for = 0,
suspensions = 0,            -- runs that ended in order to wait for something
rescued = 0,                -- whether it was taken back from a dead worker
cancel = 0,
awaited = NULL,             -- the signal or result that it waits for
category = {CATEGORY_OTHER} -- it is not listed as retrying
