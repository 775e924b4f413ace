-- SPDX-License-Identifier: MIT
--
-- Lists the jobs that a worker has reserved in a queue.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  worker id
--
-- Returns a flat list with nine values per job:
--   - priority
--   - stream entry id
--   - delivery count of that entry
--   - job id
--   - job flags (includes/job.lua)
--   - 1 if the job has metadata (includes/metadata.lua), otherwise 0
--   - 1 if it was rescued, otherwise 0
--   - fence
--   - cancel request (JOBQ_CANCEL_*)

--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/job"
--- @include "includes/metadata"
--- @include "includes/streams"

local MAX_PER_STREAM = 10000
local queue = KEYS[1]
local consumer = consumer_of(ARGV[1])
local reply = {}

local function describe_job(priority, entry_id, delivery_count, job, entry_meta)
    local location = priority .. ':' .. entry_id
    local id = id_and_key(job, priority, entry_id)
    local is_well_formed = field_ends(job) ~= nil
    local flags = is_well_formed and flags_of(job) or 0

    local encoded_meta = redelivery_meta(queue, priority, entry_id, job, entry_meta)
    local has_meta = encoded_meta ~= '' and 1 or 0
    local was_rescued = call('HEXISTS', queue .. ':rescued', location)
    local fence = decode_meta(encoded_meta, entry_id, delivery_count).fence
    local cancel = cancel_request(queue, location, encoded_meta)
    return {priority, entry_id, delivery_count, id, flags, has_meta, was_rescued, fence, cancel}
end

for _, priority in ipairs(priorities(queue)) do
    local stream = queue .. ':p' .. priority
    for _, pending in ipairs(pending_of(stream, consumer, MAX_PER_STREAM)) do
        local entry_id, _, _, delivery_count = unpack(pending)
        local job, entry_meta = read_entry(stream, entry_id)
        if job then
            append_all(reply, describe_job(priority, entry_id, delivery_count, job, entry_meta))
        end
    end
end
return reply
