-- SPDX-License-Identifier: MIT
--
-- Marks the prefix as a jobqueue store unless it has a marker already.
--   KEYS[1]  base key of the prefix
--   ARGV[1]  layout version of this library
-- Returns the stored marker, "layout-VERSION".
begin_writes(KEYS[1])
call('SET', KEYS[1] .. ':schema', 'layout-' .. ARGV[1], 'NX')
return call('GET', KEYS[1] .. ':schema')
