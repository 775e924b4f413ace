-- SPDX-License-Identifier: MIT
--
-- Fragments with which one query inspects all queues that a worker lists in :queue_list. They are
-- used by status.sql, watch.sql and fast_path.sql.
--
-- Most concern a queue's "coordinator", the code that applies limits and advances batches and
-- chains. Its input is the "journal", a table of job events. One worker at a time runs it, under a
-- lock that expires at claimed_until.
--
-- {x} inserts a constant or a fragment of this file or common.sql, which explains the notation.

-- fragment: listed_queues
-- The table `listed`. :queue_list is a JSON array of hexadecimal names, so that one prepared
-- statement serves any number of queues. For "mail" and "sms", ["6d61696c", "736d73"] becomes:
--
--   number  hex_name
--   1       6d61696c
--   2       736d73
JSON_TABLE(
    CONVERT(:queue_list USING utf8mb4),
    '$[*]' COLUMNS (number FOR ORDINALITY, hex_name VARCHAR(258) PATH '$')
) listed

-- fragment: coordinators
-- `listed`, joined with each queue's coordinator `c`, which is NULL if it has never run.
{listed_queues}
LEFT JOIN jobqueue_coordinator c FORCE INDEX (PRIMARY) ON c.queue = UNHEX(listed.hex_name)

-- fragment: coordinator_columns
-- What status.c reads from each row of {coordinators}.
listed.number,
c.flags,   -- QUEUE_*, such as whether the queue has a limit
c.wake_at, -- when the coordinator must next run; 0: never
IF(c.claimed_until > {now}, c.claimed_until, 0), -- 0 unless a worker is running it
{has_journal(UNHEX(listed.hex_name))}

-- fragment: is_any_coordinator_due
(SELECT 1 FROM {coordinators}
 WHERE IFNULL(c.claimed_until, 0) <= {now}       -- no worker is running it
    AND (
        c.flags & {QUEUE_HAS_RUNNABLE}           -- its limits would let more jobs start
        OR c.wake_at BETWEEN 1 AND {now}         -- its timer is set and due
        OR {has_journal(UNHEX(listed.hex_name))} -- it has events to process
    )
 LIMIT 1) IS NOT NULL
