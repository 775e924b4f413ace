/* SPDX-License-Identifier: MIT
 *
 * The pages and the JSON API of `jobqueue serve`, for a web application that serves them itself.
 * The application must authenticate and authorise each request, and verify the CSRF token of each
 * POST. Only POST requests change the store. If the reply has the header Jobqueue-Dry-Run, the
 * request has only counted jobs, and need not be logged.
 */
#ifndef JOBQUEUE_SYS_DASHBOARD_H
#define JOBQUEUE_SYS_DASHBOARD_H

#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

/* An HTTP request. Of its strings, only `user` may be NULL. */
typedef struct {
    const char *method;
    /* The percent-encoded path below base_path, and the query string, as in "/api/jobs?limit=5".
     * The leading slash is optional. */
    const char *target;
    const char *base_path; /* the URL path of the dashboard's page, such as "/admin/jobs" */
    /* The page sends this header with each POST request, unless the name is empty. */
    const char *csrf_header, *csrf_token;
    bool read_only, hide_payloads; /* reject all changes; never send the data in jobs */
    const void *body;              /* of the request; may be NULL if the length is 0 */
    size_t body_length;
    const char *user; /* who is signed in, or NULL or ""; stored with pauses and limits */
} jobq_dashboard_request;

#define JOBQ_DASHBOARD_MAX_HEADERS 12

typedef struct {
    int status;
    size_t header_count;
    struct {
        const char *name; /* static */
        char value[260];
    } headers[JOBQ_DASHBOARD_MAX_HEADERS];
    char *body;
    size_t length;
} jobq_dashboard_reply;

/* Handles one request on the calling thread. An invalid request or an unavailable store results in
 * an error reply. Returns 0, after which the caller must call jobq_dashboard_reply_free, or
 * JOBQ_ENOMEM.
 *
 * Counting the jobs of many queues is slow, so the counts are cached with the handle's connection.
 * A request spends about a second on counting at most, and the next request continues with the
 * remaining queues. @since 0.1 */
JOBQ_API int jobq_dashboard_handle(jobq_queue *queue, const jobq_dashboard_request *request,
                                   jobq_dashboard_reply *reply_out);
JOBQ_API void jobq_dashboard_reply_free(jobq_dashboard_reply *reply);

/* Checks that a request comes from this machine, for a dashboard that needs no login in
 * development. Call it for each header of a request, and with `header` NULL for the address of the
 * connection's peer. Returns 0, or JOBQ_EINVAL if the value shows that the request is not local
 * (rule X7 in doc/internals/rules/). Thread-safe. @since 0.1 */
JOBQ_API int jobq_dashboard_check_local(const char *header, const char *value);

JOBQ_END_DECLS
#endif
