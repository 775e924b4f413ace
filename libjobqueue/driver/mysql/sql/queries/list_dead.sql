-- SPDX-License-Identifier: MIT
--
-- Every listing is sorted by ascending sort_* values. To put the newest job first, these queries
-- negate its time of death and its primary key (seq):
--
--     seq  died_at  sort_time  sort_seq
--     8    2000     -2000      -8
--     5    1000     -1000      -5

-- :reason is one cause of death, REASON_ANY_FAILURE, or this for no filter.
-- constant: ALL_REASONS = 0

-- fragment: wants_failed
:reason <> {REASON_CANCELLED}

-- fragment: wants_cancelled
:reason IN ({ALL_REASONS}, {REASON_CANCELLED})

-- fragment: has_wanted_reason
CASE :reason
    WHEN {ALL_REASONS} THEN TRUE
    WHEN {REASON_ANY_FAILURE} THEN reason <> {REASON_CANCELLED}
    ELSE reason = :reason
END

-- fragment: is_older_than_cursor(time)
({time} < -:after_time OR ({time} = -:after_time AND seq < -:after_seq))

-- fragment: belongs_on_page(time_of_death)
{has_wanted_reason}
AND {is_older_than_cursor({time_of_death})}
AND (:min_age = 0 OR {time_of_death} <= {now} - :min_age)

-- fragment: key_columns
seq, 0 AS sort_rank, -died_at AS sort_time, -seq AS sort_seq

-- name: dead_keys
-- Failed and cancelled jobs are in separate ranges of the index on (queue, category, died_at).
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
(SELECT {key_columns}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE {wants_failed}
    AND queue = :queue
    AND category = {CATEGORY_OTHER}
    AND died_at > 0 -- this category also has jobs that are not dead
    AND {belongs_on_page(died_at)}
 ORDER BY died_at DESC, seq DESC LIMIT :limit)
UNION ALL
(SELECT {key_columns}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_queue)
 WHERE {wants_cancelled}
    AND queue = :queue
    AND category = {CATEGORY_CANCELLED}
    AND {belongs_on_page(died_at)}
 ORDER BY died_at DESC, seq DESC LIMIT :limit);

-- name: dead_keys_in_all_queues
-- The same with the index on (due_state, due), which spans all queues. A dead job's `due` equals
-- its died_at.
-- params: server_start, queue, limit, after_rank, after_time, after_seq, reason, min_age
(SELECT {key_columns}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_due)
 WHERE {wants_failed}
    AND due_state = {STATE_DEAD}
    AND {belongs_on_page(due)}
 ORDER BY due DESC, seq DESC LIMIT :limit)
UNION ALL
(SELECT {key_columns}
 FROM jobqueue_job FORCE INDEX (jobqueue_job_due)
 WHERE {wants_cancelled}
    AND due_state = {DUE_CANCELLED}
    AND {belongs_on_page(due)}
 ORDER BY due DESC, seq DESC LIMIT :limit);
