-- SPDX-License-Identifier: MIT
--
-- Inserts failure hooks, the internal jobs that run the `failed` callbacks of dead jobs.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- The driver sends the hooks along with a request that may make jobs dead. Suppose that it cancels
-- three jobs, but the second is already done. `positions` then lists the positions of the first and
-- third in the request, and only the hooks with such a HOOK_POSITION are inserted.
--
-- The hooks are flattened into two arrays. Each hook has HOOK_NUMBER_COUNT consecutive elements of
-- `numbers` and HOOK_STRING_COUNT of `strings`. The other HOOK_* constants are the offsets of its
-- fields.
CREATE OR REPLACE FUNCTION @.push_failure_hooks(positions int[], numbers bigint[], strings bytea[])
RETURNS void LANGUAGE plpgsql STRICT AS $$
BEGIN
    PERFORM @.push_items(
        versions => array_agg(numbers[first_number + {HOOK_VERSION}]::int),
        ranks => array_agg(numbers[first_number + {HOOK_RANK}]::smallint),
        delays => '{}',
        times => CASE WHEN bool_and(numbers[first_number + {HOOK_DUE}] = 0) THEN '{}'
            ELSE array_agg(@.resolve_due(numbers[first_number + {HOOK_DUE}], @.now_ms())) END,
        ids => array_agg(convert_from(strings[first_string + {HOOK_ID}], 'UTF8')),
        queues => array_agg(convert_from(strings[first_string + {HOOK_QUEUE}], 'UTF8')),
        names => array_agg(convert_from(strings[first_string + {HOOK_NAME}], 'UTF8')),
        keys => array_agg(strings[first_string + {HOOK_KEY}]),
        headers => array_agg(strings[first_string + {HOOK_HEADER}]),
        bodies => array_agg(strings[first_string + {HOOK_BODY}]),
        max_waits => NULL, group_names => NULL, flags => ARRAY[0::smallint], dedups_ms => '{}')
    FROM (
        SELECT i * {HOOK_NUMBER_COUNT} + 1 AS first_number,
            i * {HOOK_STRING_COUNT} + 1 AS first_string
        FROM generate_series(0, cardinality(numbers) / {HOOK_NUMBER_COUNT} - 1) i) hook
    WHERE numbers[first_number + {HOOK_POSITION}] = ANY (positions)
    HAVING count(*) > 0;
END $$;
