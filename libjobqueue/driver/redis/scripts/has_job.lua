-- SPDX-License-Identifier: MIT
--
-- Checks whether a queue holds a job. A job whose retention has ended is deleted first.
--   KEYS[1]  base key of the queue
--   ARGV[1]  job id
-- Returns 1 if the job exists, otherwise 0.
begin_writes(KEYS[1])
return has_id(KEYS[1], ARGV[1]) and 1 or 0
