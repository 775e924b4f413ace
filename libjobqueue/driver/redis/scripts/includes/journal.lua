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

-- ---- reading arrivals ---------------------------------------------------------------------------

local function read_arrival_groups(queue, after_group, max_groups)
    local key = queue .. ':arrivals'
    if max_groups == 0 then
        return {}
    elseif after_group == '' then
        -- Read by position, because BYLEX can miss members if someone has changed a score.
        return call('ZRANGE', key, 0, max_groups - 1)
    end
    return call('ZRANGE', key, '(' .. after_group, '+', 'BYLEX', 'LIMIT', 0, max_groups)
end

-- Returns {group, count, group, count, ...} for the groups after `after_group` ('': from the
-- first). A group with a corrupt name is deleted here, because a worker could not acknowledge it.
local function read_and_prune_arrivals(queue, after_group, max_groups)
    local groups = read_arrival_groups(queue, after_group, max_groups)
    local counts = {}
    for first = 1, #groups, MAX_UNPACK do
        local last = math.min(first + MAX_UNPACK - 1, #groups)
        append_all(counts, call('HMGET', queue .. ':arrival_counts', unpack(groups, first, last)))
    end

    local arrivals = {}
    for i, group in ipairs(groups) do
        local has_valid_length = #group > 0 and #group <= JOBQ_LANE_MAX
        if has_valid_length then
            append_pair(arrivals, group, counts[i] or 0)
        else
            call('ZREM', queue .. ':arrivals', group)
        end
    end
    return arrivals
end

-- Subtracts the pairs of group and count in ARGV[first..last], and removes the groups that have no
-- arrivals left. If a round has read acme = 3 and two more jobs arrive, its commit leaves 2.
local function subtract_arrivals(queue, first, last)
    local MAX_VALID_COUNT = 2 ^ 31 -- a larger one is corrupt, which the worker has already reported
    local finished_groups = {}
    for arg = first, last, 2 do
        local group = ARGV[arg]
        local increment = 0 - tonumber(ARGV[arg + 1]) -- a unary minus could give "-0"
        local left = call('HINCRBY', queue .. ':arrival_counts', group, increment)
        if left <= 0 or left > MAX_VALID_COUNT then
            finished_groups[#finished_groups + 1] = group
        end
    end
    call_in_chunks('HDEL', queue .. ':arrival_counts', finished_groups)
    call_in_chunks('ZREM', queue .. ':arrivals', finished_groups)
end
