/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes a job's details.
 */
#ifndef JOBQ_DRIVER_REDIS_DETAILS_H
#define JOBQ_DRIVER_REDIS_DETAILS_H

#include "driver/redis/store.h"

/* RDS_DETAILS_MAX limits the decompressed size, so that a forged field cannot exhaust memory. A
 * real error has at most 64 KiB, and a history entry less than 8 KiB. */
enum { RDS_DETAILS_MAX = 160 << 10 };

typedef struct {
    jobq_slice error, history[JOBQ__HISTORY_MAX];
    size_t history_count;
} rds_details;
/* Decodes a job's stored error and history. The result points into the two fields and into
 * `buffer`, which must be empty. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_read_details(jobq_slice error_field, jobq_slice history_field, jobq__buf *buffer,
                             rds_details *out);
/* Compresses the error and history entry of a new outcome together with the earlier history. The
 * result is in the store's arena, and replaces both stored fields. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_compress_details(rds_store *store, rds_details *earlier,
                                 const jobq_settlement *settlement, jobq_slice *field_out);

#endif
