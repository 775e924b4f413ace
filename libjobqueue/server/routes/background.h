/* SPDX-License-Identifier: MIT
 *
 * Replies that are computed in the background, because they take too long on a large store. A task
 * runs a handler without parameters on its own thread and connection, and all clients share the
 * latest result. Call these functions only on the event loop's thread.
 */
#ifndef JOBQ_SERVER_ROUTES_BACKGROUND_H
#define JOBQ_SERVER_ROUTES_BACKGROUND_H

#include "server/request.h"

typedef struct {
    jobq__background_kind kind;
    int (*handle)(jobq__request *request);
    int64_t interval_ms; /* the age at which a result is computed again */
} jobq__background_reply;

extern const jobq__background_reply jobq__dead_groups_reply, jobq__doctor_reply;

/* Starts the task if the store is large and the task's interval has passed. */
void jobq__background_start_if_due(jobq__server *server, const jobq__background_reply *reply);

/* Writes the latest result as the reply and returns true, provided that the store is large, the
 * result is recent, and no request has changed the store since. Also starts the task if it is
 * due. */
bool jobq__background_reply_if_cached(jobq__request *request, const jobq__background_reply *reply);

/* Replies with a new result, which it waits for until the request's deadline. Returns 1 if it has
 * replied, 0 if the client must repeat its request to get the result, or an error code. */
int jobq__background_await(jobq__request *request, const jobq__background_reply *reply);

/* Waits for the tasks that are running, and frees all results. */
void jobq__background_stop(jobq__server *server);

#endif
