/* SPDX-License-Identifier: MIT
 *
 * Replies that are computed in the background, because they take too long on a large store. A task
 * runs a handler without parameters on its own thread and connection, and all clients share the
 * latest result. Call these functions only on the event loop's thread.
 */
#ifndef JOBQ_SERVER_BACKGROUND_H
#define JOBQ_SERVER_BACKGROUND_H

#include "server/request.h"

/* Starts the task if the store is large and the task's interval has passed. */
void jobq__background_prepare(jobq__server *server, jobq__background_kind kind);

/* Calls jobq__background_prepare. If the store is large, and the latest result is recent and newer
 * than the last change by a request, writes it as the reply and returns true. */
bool jobq__background_reply(jobq__request *request, jobq__background_kind kind);

/* Replies with a new result, which it waits for until the request's deadline. Returns 1, 0 if the
 * client must repeat its request to get the result, or an error code. */
int jobq__background_await(jobq__request *request, jobq__background_kind kind);

/* Waits for the tasks that are running, and frees all results. */
void jobq__background_stop(jobq__server *server);

#endif
