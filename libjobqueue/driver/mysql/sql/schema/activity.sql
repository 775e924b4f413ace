-- SPDX-License-Identifier: MIT
--
-- The activity log: metrics, recent jobs and past backlogs. The meaning of the label and the
-- numbers depends on `kind`; see the C type jobq_activity.
CREATE TABLE IF NOT EXISTS jobqueue_activity (
    kind   SMALLINT NOT NULL,
    queue  VARBINARY(129) NOT NULL,
    at     BIGINT NOT NULL,
    label  VARBINARY(255) NOT NULL,
    weight BIGINT NOT NULL,
    sum1   BIGINT NOT NULL,
    sum2   BIGINT NOT NULL,
    sum3   BIGINT NOT NULL,
    sum4   BIGINT NOT NULL,
    peak   BIGINT NOT NULL,
    data   MEDIUMBLOB NOT NULL,
    PRIMARY KEY (kind, queue, at, label),
    KEY jobqueue_activity_at (kind, at)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
