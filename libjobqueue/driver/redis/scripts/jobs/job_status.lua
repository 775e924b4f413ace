-- SPDX-License-Identifier: MIT
--
-- Checks whether a job has finished, for a client that waits for it. Also sets the flag
-- :has_waiters, which makes other scripts append finished jobs to the stream :finished.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  job id
--   ARGV[2]  lifetime of that flag in milliseconds
--
-- Returns:
--   - 1 if the job has finished or does not exist, otherwise 0
--   - its location, or '' if it does not exist
--   - the id of the last entry in :finished, after which the client starts to read

--- @include "includes/base"
--- @include "includes/locate"
--- @include "includes/records"

local queue = KEYS[1]
local id = ARGV[1]
local flag_ttl_ms = ARGV[2]

local location = locate(queue, id)
local is_finished = false
if not location then
    is_finished = true
elseif location == IN_RECORDS then
    local record = read_record(queue, id)
    is_finished = record and (record.is_corrupt or not is_waiting(record))
end

local last_event = call('XREVRANGE', queue .. ':finished', '+', '-', 'COUNT', 1)[1]
local last_event_id = last_event and last_event[1] or '0-0'

allow_writes_at_maxmemory(queue)
call('SET', queue .. ':has_waiters', 1, 'PX', flag_ttl_ms)
return {is_finished and 1 or 0, location or '', last_event_id}
