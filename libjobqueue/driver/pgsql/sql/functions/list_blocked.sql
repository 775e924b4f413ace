-- SPDX-License-Identifier: MIT
--
-- Blocked jobs are sorted by lane, and then by (place, available_at, seq).

-- Returns up to max_jobs sort keys. only_group is NULL for all groups. Otherwise the caller starts
-- after_group at that group, and the page ends with it.
--
-- A listing of a group includes all of its lanes.
CREATE OR REPLACE FUNCTION @.list_blocked(
    queue_name text, max_jobs bigint, after_place bigint, after_time bigint, after_seq bigint,
    after_group bytea, only_group bytea
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    -- The exclusive upper bound: only_group followed by the byte after LANE_SEPARATOR. For all
    -- groups, it is a run of 0xff bytes that is longer than any name.
    end_group bytea := coalesce(only_group || set_byte(' ', 0, {LANE_SEPARATOR} + 1),
        decode(repeat('ff', {LANE_MAX} + 1), 'hex'));
BEGIN
    RETURN QUERY
    SELECT
        blocked.place::int AS key_rank,
        blocked.available_at AS key_time,
        blocked.seq AS key_seq
    FROM @.blocked AS blocked
    WHERE blocked.queue = queue_name
        AND blocked.group_name < end_group
        AND (blocked.group_name, blocked.place, blocked.available_at, blocked.seq)
            > (after_group, after_place, after_time, after_seq)
    ORDER BY blocked.group_name, blocked.place, blocked.available_at, blocked.seq
    LIMIT max_jobs;
END $$;
