-- SPDX-License-Identifier: MIT
--
-- Checks whether a queue contains a job. A job whose retention has ended is deleted first.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  job id
--
-- Returns 1 if the job exists, otherwise 0.

--- @include "includes/base"
--- @include "includes/locate"

local queue = KEYS[1]
local id = ARGV[1]

allow_writes_at_maxmemory(queue)
return exists_after_expiring(queue, id) and 1 or 0
