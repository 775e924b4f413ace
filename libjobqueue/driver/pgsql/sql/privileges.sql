-- SPDX-License-Identifier: MIT
--
-- Restricts the store's functions to the roles that could execute them before the migration.
-- save_grantees in queries/schema.sql has saved the functions and the roles in two settings.
-- Other functions in the schema keep their privileges.

DO $$
DECLARE
    signature regprocedure;
    grantees text := current_setting('jobqueue.grantees');
BEGIN
    FOR signature IN
        SELECT p.oid FROM pg_proc p, unnest(current_setting('jobqueue.functions')::text[]) f(name)
        WHERE p.pronamespace = '{SCHEMA}'::regnamespace AND p.proname = 'jobqueue_' || f.name
            -- Readers of the view need these functions, which access no tables.
            AND f.name NOT IN ('now_ms', 'increment', 'is_successor', 'as_text', 'as_json')
    LOOP
        EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', signature);
        IF grantees <> '' THEN
            EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', signature, grantees);
        END IF;
    END LOOP;
END $$;
