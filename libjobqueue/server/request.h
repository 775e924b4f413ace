/* SPDX-License-Identifier: MIT
 *
 * The interface between the HTTP router and the handlers.
 *
 * Parameters are always in the query string. An application's data, such as a job's arguments,
 * belongs in the body, so that it is not logged.
 */
#ifndef JOBQ_SERVER_REQUEST_H
#define JOBQ_SERVER_REQUEST_H

#include <jobqueue/limits.h>
#include <jobqueue/sys/short_names.h>

#include "payload/json_writer.h"
#include "server/server.h"

enum { JOBQ__REQUEST_MAX_PARAMS = 24 };

typedef struct {
    jobq__server *server;
    jobq_queue *queue;
    /* The path segment that matched "{...}" in the route, or NULL. Like the values of parameters,
     * it is percent-decoded, not empty and contains no NUL byte, but may be invalid UTF-8. */
    const char *path_parameter;
    const void *body; /* may be NULL if the length is 0 */
    size_t body_length;
    char job_name[JOBQ_JOB_NAME_SIZE]; /* "mail.send", if the request abbreviates it as "send" */
    const char *client;                /* the peer's address, or the signed-in user */

    /* The reply. The router opens the outermost JSON object before the handler runs and closes it
     * afterwards. If the route has a `content_type`, the handler writes to `out` instead. */
    jobq__json *json;
    FILE *out;
    int status; /* 200, unless the handler sets another status for its reply */

    /* The remaining fields belong to request.c and the router. */
    struct {
        const char *name, *value;
    } params[JOBQ__REQUEST_MAX_PARAMS];
    size_t param_count;
    const char *error_code; /* NULL unless the request has failed */
    char error_message[1024];
} jobq__request;

typedef struct {
    const char *method; /* "GET", which includes HEAD, or "POST"; NULL ends a table */
    const char *path;   /* with at most one placeholder, as in "/api/jobs/{id}/retry" */
    /* Returns a negative value on failure, and the router discards what the handler has written. It
     * sends the error from jobq__request_fail, or else translates the library's last error: 400 for
     * an invalid argument, 404 for JOBQ_ENOTFOUND, 409 for a conflict, 503 for a store error. */
    int (*handle)(jobq__request *request);
    bool no_token;            /* anyone may call it */
    bool never_blocks;        /* it does not wait for the store, so it may run while that hangs */
    const char *content_type; /* NULL for JSON */
    /* The parameters that a POST accepts, separated by ", "; NULL if it has none. */
    const char *parameters;
} jobq__route;

/* Records an error reply and returns JOBQ_EINVAL. `code` is a static string, such as "not_found".
 * If a request fails several times, the first error is sent. */
int jobq__request_fail(jobq__request *request, int status, const char *code, const char *fmt, ...)
    JOBQ_PRINTF(4, 5);
/* Records the error reply for the result `rc` of a library call and returns `rc`. A handler can
 * usually just return `rc`. It must call this first if it makes another library call before it
 * returns, because that would clear the error's message. */
int jobq__request_fail_library(jobq__request *request, int rc);

/* Returns the value of a query parameter, or NULL if it is missing or empty. */
const char *jobq__request_string(const jobq__request *request, const char *name);

/* Returns who makes the change and why: the client and the parameter `note`. */
jobq_attribution jobq__request_attribution(const jobq__request *request);

/* These functions return 0, or record a 400 reply and return a negative value. */

/* Fails if the parameter is missing or empty. */
int jobq__request_required(jobq__request *request, const char *name);
/* These leave *value unchanged if the parameter is missing or empty. */
int jobq__request_int(jobq__request *request, const char *name, int64_t min, int64_t max,
                      int64_t *value);
/* Reads a duration (util/duration.h) of at least `min_ms`. A bare number is in seconds. */
int jobq__request_duration(jobq__request *request, const char *name, int64_t min_ms, int64_t *ms);
/* Reads `minutes`, a duration of up to a day, and rounds it up. A bare number is in minutes. */
int jobq__request_minutes(jobq__request *request, int64_t *minutes);
int jobq__request_bool(jobq__request *request, const char *name,
                       bool *value); /* true, false, 1, 0 */

/* For the router: splits and decodes a query string in place. Fails like the functions above. */
int jobq__request_parse_query(jobq__request *request, char *query);
/* For the router: fails if a POST has a parameter that `route` does not list, or an empty
 * one. Ignoring a mistyped filter would apply the change to more jobs than intended. */
int jobq__request_check_post_parameters(jobq__request *request, const jobq__route *route);

#endif
