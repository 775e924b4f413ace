-- SPDX-License-Identifier: MIT
--
-- The assignments that the driver's UPDATE statements share when they change a job's state. MySQL
-- assigns from left to right, so each assignment sees the results of those before it. For example,
-- this ends a job's delay:
--
--     SET state_or_worker = {ready_or_blocked}, {set_state_dependent_columns}

-- fragment: ready_or_blocked
-- The state of a job that is due.
IF(group_name IS NULL, {STATE_READY}, {STATE_BLOCKED})

-- fragment: set_state_dependent_columns
-- Must follow an assignment that makes a job delayed, ready or blocked. If the job has a group, the
-- caller must also write its journal entries.
due = IF(state_or_worker = {STATE_DELAYED}, available_at, NULL),
due_state = {STATE_DELAYED},
-- A job that was admitted and is now blocked again goes to the front of its group.
block_key = IF(state_or_worker = {STATE_BLOCKED},
    CONCAT(group_name, IF(admission, X'', X'00')),
    X''),
admission = IF(state_or_worker = {STATE_BLOCKED}, 0, admission),
`rank` = {unadmitted_rank}

-- fragment: set_dead(retention)
-- A retention of 0 keeps the job forever. Otherwise the caller must also schedule its deletion with
-- expiry_add.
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
deadline_base = {now},
deliveries = 0,
failures = 0,
crashes = 0,
releases = 0,
stalls = 0,
snoozes = 0,
snoozed_since = 0,
snoozed_for = 0,
due_since = 0,
suspensions = 0,
rescued = 0,
cancel = 0,
awaited = NULL,
category = {CATEGORY_OTHER}
