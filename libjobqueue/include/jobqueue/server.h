/* SPDX-License-Identifier: MIT
 *
 * The HTTP server behind `jobqueue serve`: the dashboard, its JSON API and Prometheus metrics. It
 * loads libevent when it starts, so programs that never call it do not need that library.
 */
#ifndef JOBQUEUE_SERVER_H
#define JOBQUEUE_SERVER_H

#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

typedef enum {
    JOBQ_SERVER_LISTENING, /* the text is the dashboard's URL; it includes a generated token */
    JOBQ_SERVER_CHANGE,    /* the text describes a request to change the store, and its outcome */
    JOBQ_SERVER_ERROR      /* the text says why the server cannot start or continue */
} jobq_server_event;

/* Zero-initialise it and set `size` to sizeof(jobq_server_options). The strings are borrowed until
 * jobq_server_run returns. */
typedef struct {
    size_t size;
    /* "HOST:PORT" or "[IPV6]:PORT"; NULL means "127.0.0.1:8079". Port 0 selects a free port. */
    const char *listen;
    /* A file that contains the access token: 16 to 256 printable ASCII characters without spaces.
     * If NULL, `listen` must be a loopback address and the server generates a token. */
    const char *token_file;
    bool read_only;     /* reject all requests that change the store */
    bool hide_payloads; /* never send or search the application's data in jobs */
    /* Host names to accept in the Host and Origin headers, such as that of a reverse proxy. The
     * Host header may always be "localhost" or an IP address. */
    const char *const *allowed_hosts;
    size_t allowed_host_count;
    const char *path_prefix; /* such as "/jobs"; NULL serves at the root */
    const char *assets;      /* a directory to serve instead of the built-in dashboard, or NULL */
    /* Receives one line of text for each event, on the thread of jobq_server_run. May be NULL. */
    void (*report)(void *user_data, jobq_server_event event, const char *text);
    void *user_data;
} jobq_server_options;

/* Serves `queue` until the process receives SIGINT, SIGTERM or SIGHUP, then restores the previous
 * Unix signal handlers. The store may be unavailable at any time, including at the start. Only one
 * server may run in a process.
 *
 * Returns 0, JOBQ_ECONF for an invalid option, JOBQ_EUNSUPPORTED if libevent is not available,
 * JOBQ_EIO if the address cannot be used, or another error code. The message is passed to `report`
 * as JOBQ_SERVER_ERROR, not stored in jobq_error_last. @since 0.1 */
JOBQ_API int jobq_server_run(jobq_queue *queue, const jobq_server_options *options);

JOBQ_END_DECLS
#endif
