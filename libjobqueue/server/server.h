/* SPDX-License-Identifier: MIT
 *
 * The state that all requests share. In an embedded dashboard it lasts for one request, except for
 * the sampler.
 */
#ifndef JOBQ_SERVER_SERVER_H
#define JOBQ_SERVER_SERVER_H

#include <jobqueue/server.h>
#include <jobqueue/sys/dashboard.h>
#include <jobqueue/sys/history.h>

enum { JOBQ__TOKEN_MAX = 256, JOBQ__HOST_MAX = 255, JOBQ__PREFIX_MAX = 255 };

typedef struct jobq__sampler jobq__sampler;

/* The slow replies that are computed on threads of their own (background.h). */
typedef enum {
    JOBQ__BACKGROUND_DEAD_GROUPS,
    JOBQ__BACKGROUND_DOCTOR,
    JOBQ__BACKGROUND_KINDS
} jobq__background_kind;
typedef struct jobq__background_run jobq__background_run;
typedef struct {
    jobq__background_run *running; /* the computation in progress, or NULL */
    jobq__background_run *latest;  /* the last finished one with its result, or NULL */
} jobq__background_task;

/* The backlog in each minute of a period. */
typedef struct {
    int64_t first_minute, last_minute; /* counted from the Unix epoch */
    int64_t values[24 * 60];
} jobq__backlogs;

typedef struct {
    jobq_queue *queue; /* the handlers' store handle; other threads use clones */
    jobq_server_options options;
    const jobq_dashboard_request *embedded; /* from the application; NULL in `jobqueue serve` */
    jobq__sampler *sampler;
    jobq__background_task tasks[JOBQ__BACKGROUND_KINDS];
    int64_t changed_at_ms;      /* when a request last changed the store, on the wall clock */
    jobq__backlogs backlogs;    /* cached for /api/overview: the sum of all queues */
    jobq_history history;       /* cached for /api/history: the size of the retained done jobs */
    int64_t history_expires_ms; /* on the monotonic clock */
    char token[JOBQ__TOKEN_MAX + 1];   /* the access token, padded with NUL bytes */
    char prefix[JOBQ__PREFIX_MAX + 1]; /* options.path_prefix without a trailing slash */
    char listen_host[JOBQ__HOST_MAX + 1];
} jobq__server;

/* Passes a line to the `report` callback. Call it only on the event loop's thread. */
void jobq__server_report(const jobq__server *server, jobq_server_event event, const char *fmt, ...)
    JOBQ_PRINTF(3, 4);
/* Reports JOBQ_SERVER_ERROR and evaluates to `code`. */
#define jobq__server_fail(server, code, ...) \
    (jobq__server_report((server), JOBQ_SERVER_ERROR, __VA_ARGS__), (code))

#endif
