-- SPDX-License-Identifier: MIT
--
-- Writes a queue's journal, a log of what has happened to jobs. Its reader is the coordinator, the
-- code in each worker that applies limits and advances chains and batches
-- (doc/internals/coordination.md). For example, with a limit of one running job per customer:
--
--   1. A new job is stored as "blocked" in its customer's group. The journal gets an arrival.
--   2. The coordinator reads that, finds the slot free, and "admits" the job, which makes it ready.
--      The job's admission flags now say that it counts against the limit.
--   3. The job ends. The journal gets a change of those flags, so the coordinator admits the next.
--
-- There are four kinds of entry, each written by one of the journal_* functions below. All but
-- arrivals go into the stream :journal, as one binary field that journal.c decodes:
--
--   prefix   kind, old and new admission flags, event, reason (1 byte each), count (4 bytes)
--   mark     8 bytes; see journal_shortfall
--   strings  group, job id, header (the job's encoded options) and data, each after its 4-byte
--            length
--
-- Integers are little-endian. The parts that an entry does not use are 0 or ABSENT.

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/notify"

-- ENTRY_PREFIX is the struct.pack format of the prefix. NO_MARK is the mark 0. ABSENT is the length
-- -1, which stands for a missing string.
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

-- Reports that `count` jobs of a group have become blocked. Arrivals are added up per group in the
-- hash :arrival_counts. The sorted set :arrivals lists those groups by name (all scores are 0).
local function journal_arrival(queue, group, count)
    call('HINCRBY', queue .. ':arrival_counts', group, count)
    call('ZADD', queue .. ':arrivals', 0, group)
    wake_for_journal(queue)
end

-- Reports a job's new admission flags, an event (JOBQ_JOB_EVENT_*, such as done or dead), or both.
-- Writes nothing if there is nothing to report.
--
-- Events are reported only for a "journaled" job, such as one that a chain waits for. `event`,
-- `reason` (why the job is dead) and `data` (such as its result) are optional.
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

-- Reports that a group had `count` fewer blocked jobs than the coordinator asked to admit, for
-- example because some were deleted. The coordinator then corrects its counts.
--
-- `admission` and `mark` are copied from its request. The mark is how many arrivals it had counted
-- by then. It is a string of 8 bytes, because a Lua number cannot hold 64 bits.
local function journal_shortfall(queue, group, admission, count, mark)
    append_to_journal(queue,
        struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_SHORTFALL, admission, 0, 0, 0, count) ..
        mark .. with_length(group) .. ABSENT .. ABSENT .. ABSENT)
end

-- Passes bytes to the coordinator, as the data of an otherwise empty entry.
local function journal_message(queue, message)
    append_to_journal(queue, struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_MESSAGE, 0, 0, 0, 0, 0) ..
        NO_MARK .. ABSENT .. ABSENT .. ABSENT .. with_length(message))
end
