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
-- The admission flags (JOBQ_ADMISSION_* in driver/interface/) are 0 for a job without limits.
--
-- There are four kinds of entry, each written by one of the journal_* functions below. All but
-- arrivals go into the stream :journal, as one binary field that journal.c decodes:
--
--   prefix   kind, old and new admission flags, event, reason (1 byte each), count (4 bytes)
--   mark     a group's total number of arrivals (8 bytes); only journal_shortfall uses it
--   strings  group, job id, header (the job's encoded options) and data, each after its 4-byte
--            length
--
-- Integers are little-endian. The parts that an entry does not use are 0 or ABSENT.

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/notify"

local ENTRY_PREFIX = '<BBBBBi4' -- the format for struct.pack()
local NO_MARK = '\0\0\0\0\0\0\0\0'
local ABSENT = '\255\255\255\255' -- the length -1, which stands for a missing string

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

-- Writes one entry if either or both of these apply, and otherwise nothing:
--
-- - The job's admission flags have changed. The limits need to know this of every job.
-- - The job had an `event` (JOBQ_JOB_EVENT_*, such as done or dead), and a chain or batch waits for
--   it. is_journaled() tests only for this interest in events. The entry then also has the job's id
--   and header, and the optional `reason` (why it is dead) and `data` (such as its result).
local function journal_change(queue, job, old_admission, new_admission, event, reason, data)
    local id, header
    if event and is_journaled(job) then
        id = id_and_key(job)
        header = header_of(job)
    elseif old_admission ~= new_admission then
        event = JOBQ_JOB_EVENT_NONE
        reason = RDS_NO_REASON
        data = nil
    else
        return
    end

    local count = 0
    local prefix = struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_CHANGE, old_admission, new_admission,
        event, reason or RDS_NO_REASON, count)
    append_to_journal(queue, prefix .. NO_MARK ..
        with_length(group_of(job)) ..
        with_length(id) ..
        with_length(header) ..
        with_length(data))
end

-- Reports that a group had `count` fewer blocked jobs than the coordinator asked to admit, for
-- example because some were deleted. The coordinator then corrects its counts.
--
-- `admission` (the flags to give the jobs) and `mark` are copied from the coordinator's request.
-- The mark is how many arrivals it had counted in the group by then, and keeps it from overlooking
-- later ones. If the mark is 10 and it has counted 12 when it reads this entry, the first 10 jobs
-- are gone, but 2 may remain. The mark is a string, because a Lua number cannot hold 64 bits.
local function journal_shortfall(queue, group, admission, count, mark)
    local prefix = struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_SHORTFALL, admission, JOBQ_ADMISSION_NONE,
        JOBQ_JOB_EVENT_NONE, RDS_NO_REASON, count)
    local no_id_header_or_data = ABSENT:rep(3)
    append_to_journal(queue, prefix .. mark .. with_length(group) .. no_id_header_or_data)
end

-- Leaves a request for this queue's coordinator, for example about a changed limit or schedule, or
-- from the coordinator of another queue. The C core encodes `message` and passes it to
-- kv_commit.lua. It becomes the data of an otherwise empty entry.
local function journal_message(queue, message)
    local count = 0
    local prefix = struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_MESSAGE, JOBQ_ADMISSION_NONE,
        JOBQ_ADMISSION_NONE, JOBQ_JOB_EVENT_NONE, RDS_NO_REASON, count)
    local no_group_id_or_header = ABSENT:rep(3)
    append_to_journal(queue, prefix .. NO_MARK .. no_group_id_or_header .. with_length(message))
end
