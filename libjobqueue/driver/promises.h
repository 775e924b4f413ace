/* SPDX-License-Identifier: MIT
 *
 * What a push was promised outlasts the pushes that replace its job (rules B5, B6, N7). Replacing
 * happens inside the store, so this is the one part of a header that stores know. It has a fixed
 * place in the header of each job with a unique key:
 *
 *     byte  0 1 2   3  4  5    6 .. 13                14 15   16
 *           . . .   a1 69 d3   ms its id is           a1 6b   c2 not tracked
 *                   the mark   remembered, big end            c3 tracked
 *
 * Where both have the mark, the new header gets bytes 3 to 15 of the old one, whose id the job
 * keeps, and the greater of their bytes 16. The replacing push's own id is remembered by an alias:
 * a done job that was never handed out, with the replaced job's enqueue time and its id as body.
 */
#ifndef JOBQ_DRIVER_PROMISES_H
#define JOBQ_DRIVER_PROMISES_H

#include "driver/driver.h"

/* For how long the id of the push with that header is to be remembered; 0 = not at all. */
int64_t jobq__promises_remember_ms(jobq_slice header);
/* Writes those of `old` into the header that takes its place. */
void jobq__promises_carry_over(jobq_slice old, void *header, size_t n);

bool jobq__record_is_alias(const jobq_record *record);
/* As jobq__store_find into an empty batch, but an alias leads to its job. JOBQ_ENOTFOUND when that
 * is gone. */
int jobq__store_resolve(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_batch *out,
                        const jobq_record **record_out);

#endif
