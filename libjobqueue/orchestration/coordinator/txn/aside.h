/* SPDX-License-Identifier: MIT
 *
 * A dead-letter area for a round's inputs. One that always fails, such as the timer of a damaged
 * schedule, would hold up all others. It is therefore moved to a key of its own, together with its
 * error message, and retried after a backoff.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H

#include "orchestration/coordinator/txn/round.h"

enum { JOBQ__ASIDE_PAGE = 100 };

/* Sets the input aside if it has failed, that is, if input->problem has an error message. If a
 * retried input has succeeded, deletes its stored copy. `position`, the input's index in the round,
 * makes its key unique. */
void jobq__aside_update(jobq__txn *txn, const jobq__input *input, size_t position);

bool jobq__aside_has_inputs(jobq__txn *txn);
/* Reads up to JOBQ__ASIDE_PAGE inputs, and returns their number. It starts at the key `cursor`, or
 * at the first input if that is a NULL slice. *next_out is the next page's cursor, or a NULL slice
 * after the last page. */
size_t jobq__aside_read(jobq__txn *txn, jobq_slice cursor, jobq__input *inputs_out,
                        jobq_slice *next_out);
/* Returns false if the input is unreadable. */
bool jobq__aside_decode(jobq_kv stored, jobq__input *input_out);

/* Deletes the set-aside inputs that cannot be decoded, as many as fit into one commit. This is part
 * of clearing a queue. */
int jobq__aside_delete_unreadable(jobq__store *store, jobq_slice queue);

#endif
