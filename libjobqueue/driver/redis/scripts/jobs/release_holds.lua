-- SPDX-License-Identifier: MIT
--
-- Gives held jobs their own due times. Those that are due become ready in the order of ARGV.
--
-- A held job is an ordinary delayed job. It is recognised by being due exactly one hold after its
-- latest push, and by not having been delivered since. So a job that was cancelled, rescheduled or
-- released in the meantime, or replaced by a push without a hold, is left alone.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV     for each of up to RDS_BATCH jobs: its id, and in milliseconds its hold, its own delay
--            and its max_wait (0: no limit)

--- @include "includes/base"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/store_ready"

local ARGS_PER_JOB = 4

local queue = KEYS[1]
local now = current_time()

-- Returns the own due time of the i-th job if it is still held, and otherwise nil.
local function own_due_time(record, i)
    local hold, delay, max_wait = unpack(ARGV, ARGS_PER_JOB * (i - 1) + 2, ARGS_PER_JOB * i)
    -- A replacing push resets the deliveries and the deadline base, but not the enqueue time.
    local _, deliveries, _, enqueued_at, pushed_at, due_at = struct.unpack(META_PREFIX, record.meta)
    if record.state ~= JOBQ_DELAYED or deliveries > 0 or due_at ~= pushed_at + tonumber(hold) then
        return nil
    end
    local latest = max_wait == '0' and NEVER or enqueued_at + tonumber(max_wait)
    return math.max(now, math.min(pushed_at + tonumber(delay), latest))
end

allow_writes_at_maxmemory(queue)
promote_earlier_jobs(queue) -- first, because it moves the jobs whose hold is over

local ids = {}
for arg = 1, #ARGV, ARGS_PER_JOB do
    ids[#ids + 1] = ARGV[arg]
end

local due = {}
local due_ids = {}
local delayed = new_record_batch()
local is_seen = {} -- an id that was pushed twice must not become two jobs
for i, encoded in ipairs(call('HMGET', queue .. ':jobs', unpack(ids))) do
    local id = ids[i]
    local record = encoded and not is_seen[id] and decode_record(encoded)
    local due_at = record and own_due_time(record, i)
    if due_at then
        is_seen[id] = true
        record.id = id
        record.meta = with_available_time(record.meta, due_at)
        if record.time == IS_SUCCESSOR then
            store_successor(queue, id, record.priority, record.meta, record.job)
        elseif due_at > now then
            add_delayed(delayed, id, record.priority, record.meta, record.job, due_at)
        else
            due[#due + 1] = record
            due_ids[#due_ids + 1] = id
        end
    end
end

store_records(queue, delayed)
call_in_chunks('ZREM', queue .. ':delayed', due_ids)
call_in_chunks('HDEL', queue .. ':jobs', due_ids)
make_ready_or_block(queue, due)
update_next_due(queue) -- a queue without delayed jobs has a faster push
