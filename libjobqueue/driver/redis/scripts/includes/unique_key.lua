-- SPDX-License-Identifier: MIT
--
-- Releases the unique key of a job that ends or is deleted. There are two cases:
-- - The job is the successor. It only stops waiting.
-- - The job is the owner. Its successor, if any, becomes the owner and runs at its own due time.

--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/store_ready"

-- Gives up the claim of the job `id` to a unique key, which may be nil.
local function release_unique_key(queue, unique_key, id)
    if not unique_key then
        return
    end
    local successor = call('HGET', queue .. ':successor', unique_key)
    local owner = call('HGET', queue .. ':unique', unique_key)
    if id ~= owner then
        if id == successor then
            call('HDEL', queue .. ':successor', unique_key)
        end
        return
    end

    call('HDEL', queue .. ':unique', unique_key)
    if not successor then
        return
    end

    -- Pass the key on to the successor.
    call('HDEL', queue .. ':successor', unique_key)
    local record = read_record(queue, successor)
    if not record then
        return
    end
    local due_at = decode_meta(record.meta).available_at
    call('HSET', queue .. ':unique', unique_key, successor)
    if due_at > current_time() then
        store_delayed(queue, successor, record.priority, record.meta, record.job, due_at)
    else
        delete_waiting_record(queue, successor, record)
        -- Only this job may move. store_ready_or_blocked() would also move all other due jobs,
        -- whose records the caller may have read and be about to delete.
        record.id = successor
        make_ready_or_block(queue, {record})
    end
end
