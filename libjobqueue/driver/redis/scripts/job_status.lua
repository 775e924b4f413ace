-- SPDX-License-Identifier: MIT
--
-- Checks whether a job has finished, and makes other scripts report finished jobs in :finished.
--
--   KEYS[1]  base key of the queue
--   ARGV[1]  job id
--   ARGV[2]  for how many milliseconds to report finished jobs
--
-- Returns 1 if the job has finished or does not exist (otherwise 0), its location, and the id of
-- the last entry in :finished.

--- @include "includes/base"
--- @include "includes/locate"
--- @include "includes/records"

local queue, id, report_ms = KEYS[1], ARGV[1], ARGV[2]

local location = locate(queue, id)
local record = location == IN_RECORDS and read_record(queue, id)
local is_finished = not location or (record and (record.is_corrupt or record.state >= STATE_DONE))
local last_event = call('XREVRANGE', queue .. ':finished', '+', '-', 'COUNT', 1)[1]

allow_writes_at_maxmemory(queue)
call('SET', queue .. ':has_waiters', 1, 'PX', report_ms)
return {is_finished and 1 or 0, location or '', last_event and last_event[1] or '0-0'}
