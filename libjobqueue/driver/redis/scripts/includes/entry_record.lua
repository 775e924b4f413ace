-- SPDX-License-Identifier: MIT
--
-- Converts a ready job, which is an entry of a Redis stream, to a "record" (records.lua) that can
-- be stored elsewhere. In a record, `job` is the encoded job as it was pushed, and `meta` encodes
-- what changes, such as its counters and due time.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/metadata"
--- @include "includes/streams"

-- Reads a ready job from its stream, and returns it as a record with the extra fields `location`
-- ("stream number:entry id") and `progress`. Returns nil if the job is reserved or gone.
local function read_entry_as_record(queue, id, location)
    local stream_number, entry_id = split_location(location)
    local stream = queue .. ':p' .. stream_number
    local job, entry_meta = read_entry(stream, entry_id)
    local consumer, delivery_count = read_pending(stream, entry_id)
    if not job or worker_of(consumer) then
        return nil
    end

    -- A stream entry cannot be changed. What has happened to the job since it entered the stream is
    -- therefore in other keys: its progress, a cancel request, and its crash counters if it was
    -- "rescued" from a worker that died. Merge these into the record, so that they move too.
    local stored_meta = redelivery_meta(queue, stream_number, entry_id, job, entry_meta)
    local meta = decode_meta(stored_meta, entry_id, delivery_count)
    local rescue_counters = call('HGET', queue .. ':rescued', location)
    local progress = call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location)
    if rescue_counters then
        merge_rescue_counters(meta, rescue_counters)
    end

    -- These flags tell later readers to look in the hash :detail, where the caller must put the
    -- progress, and to look for attachments (such as the saved results of steps).
    if progress then
        meta.has_detail = true
    end
    local was_delivered = meta.fence > 0
    meta.has_attachments = was_delivered and job_has_attachments(queue, id)

    -- The decoded `meta` lacks these two, so they are added when it is encoded again.
    local cancel = cancel_request(queue, location, stored_meta)
    local admission = admission_of(stored_meta) -- how the job counts against the queue's limits
    return {
        state = JOBQ_READY,
        priority = stream_number % RDS_PRIORITIES, -- streams 3 and 13 both have priority 3
        job = job,
        meta = with_admission(encode_meta(meta, cancel), admission),
        location = location,
        progress = progress,
    }
end
