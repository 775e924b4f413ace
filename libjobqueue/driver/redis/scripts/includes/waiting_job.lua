-- SPDX-License-Identifier: MIT
--
-- Reads and deletes a ready, delayed or blocked job, for scripts that then store it differently.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/delivery"
--- @include "includes/journal"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/streams"

-- Reads a ready job from its stream, and returns it as a record with the extra fields `location`
-- and `progress`. Returns nil if the job is reserved or gone.
local function read_entry_as_record(queue, id, location)
    local stream_number, entry_id = split_location(location)
    local stream = queue .. ':p' .. stream_number
    local job, entry_meta = read_entry(stream, entry_id)
    local consumer, delivery_count = read_pending(stream, entry_id)
    if not job or worker_of(consumer) then
        return nil
    end

    -- Merge in what is stored under the location, so that it moves too.
    local stored_meta = redelivery_meta(queue, stream_number, entry_id, job, entry_meta)
    local meta = decode_meta(stored_meta, entry_id, delivery_count)
    local rescue_counters = call('HGET', queue .. ':rescued', location)
    local progress = call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location)
    if rescue_counters then
        merge_rescue_counters(meta, rescue_counters)
    end

    -- The caller must put the progress into :detail.
    if progress then
        meta.has_detail = true
    end
    local was_delivered = meta.fence > 0
    meta.has_attachments = was_delivered and job_has_attachments(queue, id)

    -- The decoded `meta` lacks these two, so they are added when it is encoded again.
    local cancel = cancel_request(queue, location, stored_meta)
    local admission = admission_of(stored_meta)
    return {
        state = JOBQ_READY,
        priority = stream_number % RDS_PRIORITIES,
        job = job,
        meta = with_admission(encode_meta(meta, cancel), admission),
        location = location,
        progress = progress,
    }
end

-- Returns the record of a job, or a false value unless it is waiting. The record of a ready job
-- also has its `location` in the stream, and its `progress`.
local function read_waiting_job(queue, id)
    local location = locate(queue, id)
    if not location then
        return nil
    elseif location ~= IN_RECORDS then
        return read_entry_as_record(queue, id, location)
    end
    local record = read_record(queue, id)
    return is_waiting(record) and record
end

-- Deletes the entry or record that read_waiting_job() has read, and ends the job's admission.
local function delete_waiting_job(queue, id, record)
    journal_change(queue, record.job, admission_of(record.meta), JOBQ_ADMISSION_NONE)
    if record.location then -- it came from a stream
        delete_entry(queue, record.location)
        call('HDEL', queue .. ':ids', id)
    else
        delete_waiting_record(queue, id, record)
    end
    if has_waiters(queue) then -- clients that wait for the job's result must look for it again
        notify_finished(queue, record.location or IN_RECORDS, id)
    end
end
