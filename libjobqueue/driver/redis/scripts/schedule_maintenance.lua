-- SPDX-License-Identifier: MIT
--
-- Makes a queue due for maintenance. On a Cluster the queue's own scripts cannot do this.
--
--   KEYS[1]  base key of the prefix
--   ARGV[1]  queue name
--
-- Returns nothing.

--- @include "includes/base"

allow_writes_at_maxmemory(PREFIX)
call('ZADD', PREFIX .. ':due', 'LT', current_time(), ARGV[1])
