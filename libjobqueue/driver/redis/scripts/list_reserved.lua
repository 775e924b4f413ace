-- SPDX-License-Identifier: MIT
--
-- Lists the jobs that a worker has reserved in a queue.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  worker id
--
-- Returns a flat list with nine values per job:
--   - priority
--   - stream entry id
--   - delivery count of that entry
--   - job id
--   - job flags (includes/job.lua)
--   - 1 if the job has metadata (includes/metadata.lua), otherwise 0
--   - 1 if it was taken from an earlier worker whose lease expired, otherwise 0
--   - fence (a delivery number that is never reset)
--   - cancel request (0 none, 1 ask the handler to stop, 2 interrupt it)

--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/job"
--- @include "includes/metadata"
--- @include "includes/streams"

local MAX_PER_STREAM = 10000
local queue, consumer, reply = KEYS[1], consumer_of(ARGV[1]), {}

for _, priority in ipairs(priorities(queue)) do
    local stream = queue .. ':p' .. priority
    for _, pending in ipairs(pending_of(stream, consumer, MAX_PER_STREAM)) do
        local entry_id, _, _, count = unpack(pending)
        local job, encoded_meta = read_entry(stream, entry_id)
        if job then
            local location = priority .. ':' .. entry_id
            encoded_meta = redelivery_meta(queue, priority, entry_id, job, encoded_meta)
            -- field_ends() is nil for a malformed job, which has no flags.
            append_all(reply, {
                priority, entry_id, count, id_and_key(job, priority, entry_id),
                field_ends(job) and flags_of(job) or 0, encoded_meta == '' and 0 or 1,
                call('HEXISTS', queue .. ':rescued', location),
                decode_meta(encoded_meta, entry_id, count).fence,
                cancel_request(queue, location, encoded_meta),
            })
        end
    end
end
return reply
