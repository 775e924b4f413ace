-- SPDX-License-Identifier: MIT

-- Applies settlements in order, and returns the reservations of the accepted ones.
--
-- `numbers` is a flattened table with one row of FIELD_COUNT integers per settlement. The other
-- FIELD_* constants are its columns. Each array from `errors` to new_bodies has one element per
-- settlement.
--
-- Consecutive similar settlements form a "series", which is applied with one set of statements. The
-- caller marks the last of each:
--
--   i   FIELD_SEQ   FIELD_OP   FIELD_ENDS_SERIES   the loop
--   1   70          retry      0                   collects job 70
--   2   71          retry      1                   retries the jobs 70 and 71
--   3   72          dead       1                   makes job 72 dead
--
-- A failure hook is pushed only if its settlement is accepted.
CREATE OR REPLACE FUNCTION @.settle_many(
    worker_key int, now_ms bigint, numbers bigint[], errors bytea[], history_entries bytea[],
    results bytea[], group_names bytea[], new_headers bytea[], new_bodies bytea[],
    hook_numbers bigint[], hook_strings bytea[],
    OUT seqs bigint[], OUT nonces bigint[]
) LANGUAGE plpgsql AS $$
DECLARE
    settlement_count int := cardinality(errors);
    -- The fields of settlement i start at this index of `numbers`.
    base int;

    -- The current series.
    series_seqs bigint[];
    series_delays bigint[];
    series_errors bytea[];
    series_history bytea[];
    series_results bytea[];
    job_nonce bigint;
    op bigint;
    accepted bigint[];

    -- The values of i whose settlements were accepted, for push_failure_hooks().
    accepted_positions int[];
    requeued bigint[];
BEGIN
    FOR i IN 1 .. settlement_count LOOP
        base := (i - 1) * {FIELD_COUNT} + 1;
        series_seqs := series_seqs || numbers[base + {FIELD_SEQ}];
        series_delays := series_delays || numbers[base + {FIELD_DELAY}];
        series_errors := series_errors || errors[i];
        series_history := series_history || history_entries[i];
        series_results := series_results || results[i];
        CONTINUE WHEN numbers[base + {FIELD_ENDS_SERIES}] = 0;

        -- The series is complete. Its jobs share all other values, so take those of the last.
        job_nonce := numbers[base + {FIELD_NONCE}];
        op := numbers[base + {FIELD_OP}];
        IF op IN ({OP_PROGRESS}, {OP_FREE_KEY}, {OP_STARTED}) THEN
            -- These are reports about a job that is still running. The series has only that job.
            accepted := NULL;
            IF @.update_reserved_job(worker_key, now_ms, series_seqs[1], job_nonce, op,
                progress => results[i])
            THEN
                accepted := series_seqs;
            END IF;
        ELSE
            accepted := @.settle_series(worker_key, now_ms, series_seqs, job_nonce, op,
                dead_reason => numbers[base + {FIELD_REASON}],
                keep_ms => numbers[base + {FIELD_KEEP}],
                new_failures => numbers[base + {FIELD_FAILURES}],
                new_crashes => numbers[base + {FIELD_CRASHES}],
                new_releases => numbers[base + {FIELD_RELEASES}],
                new_stalls => numbers[base + {FIELD_STALLS}],
                new_snoozes => numbers[base + {FIELD_SNOOZES}],
                new_snoozed_since => numbers[base + {FIELD_SNOOZED_SINCE}],
                drop_body => numbers[base + {FIELD_DROP_BODY}] <> 0,
                new_suspensions => numbers[base + {FIELD_SUSPENSIONS}],
                awaits => numbers[base + {FIELD_AWAITS}] <> 0,
                new_snoozed_for => numbers[base + {FIELD_SNOOZED_FOR}],
                new_rank => numbers[base + {FIELD_RANK}],
                new_header => new_headers[i],
                new_body => new_bodies[i],
                new_group => group_names[i],
                delays_ms => series_delays,
                errors => series_errors,
                history_entries => series_history,
                results => series_results);
        END IF;

        IF accepted IS NOT NULL THEN
            IF hook_numbers IS NOT NULL THEN
                -- Convert positions in the series, which ends at i, to positions in the call. If a
                -- job occurs twice in the series, its first settlement counts.
                accepted_positions := accepted_positions || ARRAY(
                    SELECT i - cardinality(series_seqs) + array_position(series_seqs, seq)
                    FROM unnest(accepted) seq);
            END IF;
            seqs := seqs || accepted;
            nonces := nonces || array_fill(job_nonce, ARRAY[cardinality(accepted)]);
            IF op = {OP_REQUEUE} THEN
                requeued := requeued || accepted;
            END IF;
        END IF;

        series_seqs := NULL;
        series_delays := NULL;
        series_errors := NULL;
        series_history := NULL;
        series_results := NULL;
    END LOOP;

    IF accepted_positions IS NOT NULL THEN
        PERFORM @.push_failure_hooks(accepted_positions, hook_numbers, hook_strings);
    END IF;

    -- A requeued job could lie before the marks. `rescued` is always scanned from the start.
    IF requeued IS NOT NULL THEN
        PERFORM @.advance_scan_epoch(ARRAY(
            SELECT queue FROM @.job WHERE seq = ANY (requeued) AND NOT rescued));
    END IF;
END $$;
