-- SPDX-License-Identifier: MIT
--
-- Writes a queue's journal, a log of what has happened to jobs. It is read and emptied by the
-- coordinator (the code in each worker that applies limits, fires schedules and advances flows);
-- see doc/internals/coordination.md. A job that waits for a limit is blocked. The coordinator
-- admits it (makes it ready), and the job's admission flags then record that it counts against the
-- limit. The kinds of entry are:
--
--   arrival    jobs of a group have become blocked
--   change     a job's admission flags have changed, or a journaled job has had an event
--   shortfall  a group had fewer blocked jobs than the coordinator wanted to admit
--   message    data for the coordinator, which the driver does not interpret
--
-- A group is a name, such as a customer, that jobs share for limits. A journaled job is one whose
-- events (JOBQ_JOB_EVENT_*, such as done or dead) a chain or batch needs to know.
--
-- Arrivals are merged per group: the hash :arrival_counts has their numbers, and the sorted set
-- :arrivals orders the groups by name. All other entries are in the stream :journal.
--
-- An entry of that stream has one field, which journal.c decodes:
--
--   kind, old and new admission flags, event, reason (1 byte each), count (4), mark (8)
--
-- The group, job id, header and data follow. Each is preceded by its 4-byte length, which is -1 if
-- it is absent. Integers are little-endian.

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/notify"

-- The format of an entry up to its count; a mark of 0 (only a shortfall has another); a length of
-- -1.
local ENTRY_PREFIX, NO_MARK, ABSENT = '<BBBBBi4', '\0\0\0\0\0\0\0\0', '\255\255\255\255'

-- One worker processes all entries that a script writes, so only the first entry wakes a worker.
local needs_no_wakeup = {} -- by queue

-- Stops this script's entries from waking a worker. Use it if the caller will process the journal
-- itself, or if the script wakes a worker anyway.
local function skip_journal_wakeup(queue)
    needs_no_wakeup[queue] = true
end

local function wake_for_journal(queue)
    if not needs_no_wakeup[queue] then
        needs_no_wakeup[queue] = true
        wake_worker(queue, 'ready')
    end
end

local function with_length(value)
    return value and struct.pack('<i4', #value) .. value or ABSENT
end

local function append_to_journal(queue, entry)
    call('XADD', queue .. ':journal', '*', 'e', entry)
    wake_for_journal(queue)
end

local function journal_arrival(queue, group, count)
    call('HINCRBY', queue .. ':arrival_counts', group, count)
    call('ZADD', queue .. ':arrivals', 0, group)
    wake_for_journal(queue)
end

-- Reports new admission flags, an event, or both. `event`, `reason` and `data` are optional, and
-- count only for a journaled job. Writes nothing if there is nothing to report.
local function journal_change(queue, job, old_admission, new_admission, event, reason, data)
    local id, header
    if event and is_journaled(job) then
        id, header = id_and_key(job), header_of(job)
    elseif old_admission ~= new_admission then
        event, reason, data = 0, 0, nil
    else
        return
    end
    local prefix =
        struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_CHANGE, old_admission, new_admission, event,
            reason or 0, 0)
    append_to_journal(queue, prefix .. NO_MARK .. with_length(group_of(job)) .. with_length(id) ..
        with_length(header) .. with_length(data))
end

-- Reports that `count` of the jobs to admit did not exist. `mark` is an opaque number from the
-- coordinator's request. It is a string of 8 bytes, because a Lua number cannot hold 64 bits.
local function journal_shortfall(queue, group, admission, count, mark)
    append_to_journal(queue,
        struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_SHORTFALL, admission, 0, 0, 0, count) ..
        mark .. with_length(group) .. ABSENT .. ABSENT .. ABSENT)
end

local function journal_message(queue, message)
    append_to_journal(queue, struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_MESSAGE, 0, 0, 0, 0, 0) ..
        NO_MARK .. ABSENT .. ABSENT .. ABSENT .. with_length(message))
end
