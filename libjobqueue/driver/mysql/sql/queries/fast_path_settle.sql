-- SPDX-License-Identifier: MIT
--
-- Suppose that the jobs A, B and C have completed, and that none needs a journal entry. Such jobs
-- are "plain", so the statement tries delete_plain_jobs before settle_one_by_one:
--
--     A  is deleted by delete_plain_jobs, as most jobs are
--     B  has attachments, so it is left for settle_one_by_one
--     C  now belongs to another worker, so it fails can_settle in both
--
-- Because C remains unsettled, the statement rolls back, and the driver uses settle.sql instead.

-- fragment: can_settle(worker)
has_successor = 0 -- its unique key would have to be passed on
AND state_or_worker = {worker}
AND state_or_worker >= {FIRST_WORKER} -- a worker without a record has 0, which is also STATE_READY

-- fragment: delete_plain_jobs(worker)
-- The lists need not be paired: a job that was reserved again has a new random nonce.
DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND nonce IN (:nonces)
    AND has_attachments = 0
    AND {can_settle({worker})}

-- fragment: settle_one_by_one(worker, unsettled)
-- Decrements the variable `unsettled` for each job that it settles.
BEGIN
    DECLARE v_index, v_admission, v_new_admission, v_reports_end, v_has_attachments INT DEFAULT 0;
    DECLARE v_seq, v_nonce BIGINT;
    DECLARE v_queue, v_id, v_group VARBINARY({LANE_MAX});
    DECLARE v_header LONGBLOB;
    DECLARE CONTINUE HANDLER FOR NOT FOUND SET v_queue = NULL;

    WHILE v_index < :settle_count DO
        -- 1. Lock and read the next job. ELT(i, :list) is the i-th element of a list.
        SET v_index = v_index + 1,
            v_seq = ELT(v_index, :seqs),
            v_nonce = ELT(v_index, :nonces);
        SELECT queue, id, group_name, admission,
            journaled, IF(journaled, header, NULL), has_attachments
        INTO v_queue, v_id, v_group, v_admission,
            v_reports_end, v_header, v_has_attachments
        FROM jobqueue_job FORCE INDEX (PRIMARY)
        WHERE seq = v_seq
            AND nonce = v_nonce
            AND {can_settle({worker})}
        FOR UPDATE;

        IF v_queue IS NOT NULL THEN -- the job was found
            SET {unsettled} = {unsettled} - 1;

            -- 2. Flag a started job, or delete a completed one.
            IF ELT(v_index, :ops) = {OP_STARTED} THEN
                SET v_new_admission = IF(v_admission, v_admission | {ADMISSION_STARTED}, 0),
                    v_reports_end = 0;
                UPDATE jobqueue_job SET admission = v_new_admission WHERE seq = v_seq;
            ELSE
                SET v_new_admission = 0;
                DELETE FROM jobqueue_job WHERE seq = v_seq;
                IF v_has_attachments THEN
                    DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY) WHERE job = v_seq;
                END IF;
            END IF;

            -- 3. Write the journal entry.
            IF v_reports_end OR v_new_admission <> v_admission THEN
                INSERT INTO jobqueue_journal
                SET queue = v_queue,
                    kind = {JOURNAL_CHANGE},
                    group_name = v_group,
                    old_admission = v_admission,
                    new_admission = v_new_admission,
                    event = IF(v_reports_end, {JOB_EVENT_DONE}, 0),
                    job_id = IF(v_reports_end, v_id, NULL),
                    header = IF(v_reports_end, v_header, NULL),
                    data = IF(v_reports_end, ELT(v_index, :results), NULL);
            END IF;
        END IF;
    END WHILE;
END
