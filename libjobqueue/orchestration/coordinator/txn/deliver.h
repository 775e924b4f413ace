/* SPDX-License-Identifier: MIT
 *
 * Delivers the messages of an outbox to other queues.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_DELIVER_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_DELIVER_H

#include "orchestration/coordinator/txn/outbox.h"

typedef struct {
    /* Makes `queue` process the messages that it has just received, because it may have no worker.
     * Returns false if that must be tried again later. */
    bool (*process)(jobq__store *store, void *user_data, jobq_slice queue);
    void *user_data;
    char *warning; /* receives the text of an error */
    size_t warning_size;

    /* The results, which must start as zero: */
    size_t delivered; /* the number of messages */
    bool unfinished;  /* something is left for the next round */
} jobq__outbox_delivery;

/* Call this after the outbox's transaction has committed. What fails stays in the outbox. */
void jobq__outbox_deliver(jobq__outbox *outbox, jobq__outbox_delivery *delivery);

#endif
