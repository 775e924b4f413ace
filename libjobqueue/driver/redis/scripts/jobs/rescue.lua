-- SPDX-License-Identifier: MIT
--
-- Makes the jobs of a worker whose lease has expired ready again.
--
-- Suppose that a worker dies while it runs job A and has prefetched job B:
--
--   A  counts a "crash", which uses a try. The worker had reported it as running.
--   B  counts a "stall", which uses none. But a job might kill its worker before it is reported, so
--      several stalls in a row count as a crash.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  worker id
--   ARGV[2]  maximum number of jobs
--   ARGV[3]  number of consecutive stalls that count as a crash (0: never)
--   ARGV[4]  the Redis server's start time (no job is rescued for one lease period after it)
--   ARGV[5]  history entry for a crash, or ''
--
-- Returns the number of jobs handled.

--- @include "includes/base"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/retrying"
--- @include "includes/streams"

local queue = KEYS[1]
local worker = ARGV[1]
local limit = tonumber(ARGV[2])
local stalls_per_crash = tonumber(ARGV[3])
local server_started_at = ARGV[4]
local history_entry = ARGV[5]
local worker_key = queue .. ':worker:' .. worker
local consumer = consumer_of(worker)

-- Since the caller looked, another process may have rescued the jobs, or the worker may have
-- renewed.
if not call('ZSCORE', queue .. ':workers', worker) or
    rescue_time(queue, worker, server_started_at) > current_time() then
    return 0
end

local is_running = {}
for delivery in (call('HGET', worker_key, 'running') or ''):gmatch('%S+') do
    is_running[delivery] = true
end

-- The new counts of crashes and stalls go into :rescued, and override the entry's metadata.
local function rescue_job(priority, entry_id, delivery_count)
    local stream = queue .. ':p' .. priority
    local location = priority .. ':' .. entry_id
    local job, encoded_meta = read_entry(stream, entry_id)
    if not job then -- the entry was deleted manually
        call('XACK', stream, GROUP, entry_id)
        return
    end

    local id = id_and_key(job, priority, entry_id)
    local meta = decode_meta(encoded_meta, entry_id)
    local rescue_counters = call('HGET', queue .. ':rescued', location)
    if rescue_counters then -- the job has been rescued before
        merge_rescue_counters(meta, rescue_counters)
    end

    local _failures, crashes, _releases, stalls = struct.unpack('<i8i8i8i8', meta.counters)
    stalls = stalls + 1
    local was_running = is_running[location .. ':' .. delivery_count]
    local has_too_many_stalls = stalls_per_crash > 0 and stalls >= stalls_per_crash
    if was_running or has_too_many_stalls then
        crashes = crashes + 1
        stalls = 0
        if history_entry ~= '' then
            append_history(queue, id, history_entry)
        end
    end

    call('XCLAIM', stream, GROUP, RESCUED, 0, entry_id, 'JUSTID')
    rescue_counters = struct.pack('<i8i8', crashes, stalls)
    call('HSET', queue .. ':rescued', location, rescue_counters)
    merge_rescue_counters(meta, rescue_counters)
    update_retrying(queue, {[id] = meta}) -- a crashed job is listed as retrying
end

allow_writes_at_maxmemory(queue)
local streams = {}
local handled = 0
local has_more = false
for _, priority in ipairs(priorities(queue)) do
    local stream = queue .. ':p' .. priority
    local remaining = limit - handled
    local pending = pending_of(stream, consumer, remaining + 1) -- one extra shows if more remain
    for i = 1, math.min(#pending, remaining) do
        local entry_id, _, _, delivery_count = unpack(pending[i])
        rescue_job(priority, entry_id, delivery_count)
        handled = handled + 1
    end
    has_more = has_more or #pending > remaining
    if not pending.err then -- the stream and its consumer group exist
        streams[#streams + 1] = stream
    end
end

if handled > 0 then
    wake_worker(queue, 'ready')
    call('HSET', worker_key, 'rescued', 1)
end

-- Remove the worker from the queue once it has no jobs left.
if not has_more then
    for _, stream in ipairs(streams) do
        call('XGROUP', 'DELCONSUMER', stream, GROUP, consumer)
    end
    call('ZREM', queue .. ':workers', worker)
    if call('HEXISTS', worker_key, 'rescued') == 1 then
        call('PEXPIRE', worker_key, HOUR_MS) -- lets the worker's next renewal report the rescue
    else
        call('DEL', worker_key)
    end
end
return handled
