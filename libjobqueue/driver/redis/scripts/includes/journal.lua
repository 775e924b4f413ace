-- SPDX-License-Identifier: MIT
--
-- A queue's journal. All entries but arrivals go into the stream :journal, as one binary field that
-- journal.c decodes:
--
--   prefix   kind, old and new admission flags, event, reason (1 byte each), count (4 bytes)
--   mark     a group's total number of arrivals (8 bytes); only journal_shortfall uses it
--   strings  group, job id, header and data, each after its 4-byte length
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

-- Arrivals are added up per group in the hash :arrival_counts. The sorted set :arrivals lists those
-- groups by name (all scores are 0).
local function journal_arrival(queue, group, count)
    call('HINCRBY', queue .. ':arrival_counts', group, count)
    call('ZADD', queue .. ':arrivals', 0, group)
    wake_for_journal(queue)
end

-- Writes one entry if the admission flags have changed, or if a journaled job had an `event`. In
-- that case the entry also has the job's id and header, and the optional `reason` and `data`.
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

-- `count` jobs were missing. `admission` and `mark` are copied from the coordinator's request. The
-- mark is a string, because a Lua number cannot hold 64 bits.
local function journal_shortfall(queue, group, admission, count, mark)
    local prefix = struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_SHORTFALL, admission, JOBQ_ADMISSION_NONE,
        JOBQ_JOB_EVENT_NONE, RDS_NO_REASON, count)
    local no_id_header_or_data = ABSENT:rep(3)
    append_to_journal(queue, prefix .. mark .. with_length(group) .. no_id_header_or_data)
end

local function journal_message(queue, message)
    local count = 0
    local prefix = struct.pack(ENTRY_PREFIX, JOBQ_JOURNAL_MESSAGE, JOBQ_ADMISSION_NONE,
        JOBQ_ADMISSION_NONE, JOBQ_JOB_EVENT_NONE, RDS_NO_REASON, count)
    local no_group_id_or_header = ABSENT:rep(3)
    append_to_journal(queue, prefix .. NO_MARK .. no_group_id_or_header .. with_length(message))
end
