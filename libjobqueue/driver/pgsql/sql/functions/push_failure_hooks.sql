-- SPDX-License-Identifier: MIT

-- The driver sends the hooks along with a request that may make jobs dead. Suppose that it cancels
-- three jobs, but the second is already done. `positions` then lists the positions of the first and
-- third in the request, and only the hooks with such a HOOK_POSITION are inserted.
--
-- formats.h has the layout of the two arrays.
CREATE OR REPLACE FUNCTION @.push_failure_hooks(positions int[], numbers bigint[], strings bytea[])
RETURNS void LANGUAGE plpgsql STRICT AS $$
BEGIN
    PERFORM @.push_items(
        ids => array_agg(hook.id),
        queues => array_agg(hook.queue),
        names => array_agg(hook.name),
        versions => array_agg(hook.version),
        ranks => array_agg(hook.rank),
        keys => array_agg(hook.unique_key),
        headers => array_agg(hook.header),
        bodies => array_agg(hook.body),
        times => CASE
            WHEN bool_and(hook.due = 0) THEN '{}' -- All are due now.
            ELSE array_agg(@.resolve_due(hook.due, @.now_ms()))
        END,
        -- Hooks use none of the other options.
        delays => '{}',
        max_waits => NULL,
        group_names => NULL,
        flags => ARRAY[0::smallint],
        dedups_ms => '{}')
    FROM (
        SELECT
            numbers[first_number + {HOOK_POSITION}] AS request_position,
            numbers[first_number + {HOOK_VERSION}]::int AS version,
            numbers[first_number + {HOOK_RANK}]::smallint AS rank,
            numbers[first_number + {HOOK_DUE}] AS due,
            convert_from(strings[first_string + {HOOK_ID}], 'UTF8') AS id,
            convert_from(strings[first_string + {HOOK_QUEUE}], 'UTF8') AS queue,
            convert_from(strings[first_string + {HOOK_NAME}], 'UTF8') AS name,
            strings[first_string + {HOOK_KEY}] AS unique_key,
            strings[first_string + {HOOK_HEADER}] AS header,
            strings[first_string + {HOOK_BODY}] AS body
        FROM (
            -- Where each hook starts in the arrays, which count from 1.
            SELECT
                i * {HOOK_NUMBER_COUNT} + 1 AS first_number,
                i * {HOOK_STRING_COUNT} + 1 AS first_string
            FROM generate_series(0, cardinality(numbers) / {HOOK_NUMBER_COUNT} - 1) i
        ) starts
    ) hook
    WHERE hook.request_position = ANY (positions)
    -- Without this, push_items() would also be called for no hooks.
    HAVING count(*) > 0;
END $$;
