-- SPDX-License-Identifier: MIT
--
-- Reads the stream entries of the jobs about which a worker reports, for settle.lua. A reserved job
-- is an entry that is pending for the worker's `consumer` in the consumer group GROUP. `from` and
-- `to` are the lowest and the highest entry id of the reported jobs.

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/streams"

-- Maps the ids of the worker's pending entries to their delivery counts.
local function read_delivery_counts(stream, consumer, from, to, expected_count)
    local PAGE_MARGIN = 100 -- for other jobs that the worker holds in the same range
    local page_size = expected_count + PAGE_MARGIN
    local counts = {}
    while true do
        local page = try_call('XPENDING', stream, GROUP, from, to, page_size, consumer)
        for i = 1, #page do
            local row = page[i] -- entry id, consumer, idle time, delivery count
            counts[row[1]] = row[4]
        end
        if #page < page_size then
            return counts
        end
        local last_entry_id = page[#page][1]
        from = '(' .. last_entry_id
    end
end

-- Reads consecutive entries with one command, and maps their ids to their fields. The jobs that a
-- worker completes together are usually adjacent in their stream.
local function read_ahead(stream, from, to, count)
    local entries = call('XRANGE', stream, from, to, 'COUNT', count)
    local fields_by_id = {}
    for i = 1, #entries do
        local entry = entries[i] -- entry id, fields
        fields_by_id[entry[1]] = entry[2]
    end
    return fields_by_id
end

-- Adds `id`, `job` and `meta` to a settlement. `fields` is the entry if read_ahead() has fetched
-- it. Returns false if someone has deleted the entry manually.
local function load_job_if_needed(settlement, stream, fields)
    local op = settlement.op
    local is_requeue = op == RDS_OP_REQUEUE or op == RDS_OP_REQUEUE_RESCUED
    if fields then
        settlement.job, settlement.meta = decode_entry(fields)
    elseif op == RDS_OP_PROGRESS or (is_requeue and settlement.data == '') then
        return true -- these operations need only the entry id
    else
        settlement.job, settlement.meta = read_entry(stream, settlement.entry_id)
    end
    if not settlement.job then
        return false
    end
    settlement.id = id_and_key(settlement.job, settlement.priority, settlement.entry_id)
    return true
end
