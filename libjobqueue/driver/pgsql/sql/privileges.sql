-- SPDX-License-Identifier: MIT
--
-- The last step of a migration. PostgreSQL lets everyone execute a new function, so this script
-- restricts the store's functions to the roles that could execute them before the migration.
-- save_grantees in queries/schema.sql has saved the functions and the roles in two settings.
-- Other functions in the schema keep their privileges.

DO $$
DECLARE
    signature regprocedure;
    grantees text := current_setting('jobqueue.grantees');
BEGIN
    FOR signature IN
        SELECT pg_proc.oid
        FROM pg_proc, unnest(current_setting('jobqueue.functions')::text[]) function_name
        WHERE pronamespace = '{SCHEMA}'::regnamespace
            AND proname = 'jobqueue_' || function_name
            -- These stay public, for readers of the view jobqueue_jobs. They access no tables.
            AND function_name NOT IN ('now_ms', 'increment', 'is_successor', 'as_text', 'as_json')
    LOOP
        EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', signature);
        IF grantees <> '' THEN
            EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', signature, grantees);
        END IF;
    END LOOP;
END $$;
