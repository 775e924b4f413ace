-- SPDX-License-Identifier: MIT
--
-- Gives held jobs their own due times. Those that are due become ready in the order of ARGV.
--
-- A held job is an ordinary delayed job. It is recognised by never having been delivered, and by
-- being due exactly one hold after its push. So a job that was cancelled, rescheduled, replaced or
-- released in the meantime is left alone.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV     for each of up to RDS_BATCH jobs: its id, its hold and its own delay, in milliseconds

--- @include "includes/base"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/store_ready"

local ARGS_PER_JOB = 3

local queue = KEYS[1]
local now = current_time()

-- Returns the time of the job's push if it is still held, and otherwise nil.
local function held_since(record, hold)
    local _, _, fence, enqueued_at, _, available_at = struct.unpack(META_PREFIX, record.meta)
    if record.state == JOBQ_DELAYED and fence == 0 and available_at == enqueued_at + hold then
        return enqueued_at
    end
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
    local enqueued_at = record and held_since(record, tonumber(ARGV[ARGS_PER_JOB * i - 1]))
    if enqueued_at then
        local due_at = math.max(now, enqueued_at + tonumber(ARGV[ARGS_PER_JOB * i]))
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
