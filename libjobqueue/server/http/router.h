/* SPDX-License-Identifier: MIT
 *
 * Turns an HTTP request into its reply, independently of the HTTP library.
 */
#ifndef JOBQ_SERVER_HTTP_ROUTER_H
#define JOBQ_SERVER_HTTP_ROUTER_H

#include "server/server.h"

typedef struct {
    const char *method; /* "GET" (also for HEAD), "POST", or "" for any other */
    const char *target; /* the path and the query string, as received */
    const char *client; /* the peer's address, or the user of an embedded dashboard */
    const char *host, *origin, *authorization; /* headers; NULL if missing */
    const void *body;
    size_t body_length;
} jobq__http_request;

typedef struct {
    int status;
    const char *content_type;
    const char *header_name;                 /* of one additional header, or NULL */
    char header_value[JOBQ__PREFIX_MAX + 2]; /* the longest is a redirect to "PREFIX/" */
    char *body;
    size_t length;
} jobq__http_reply;

typedef struct {
    const char *name, *value;
} jobq__http_header;

/* The headers that every reply needs. A NULL name ends them. */
extern const jobq__http_header jobq__security_headers[];

/* Handles the request and fills *reply_out, also with an error reply. Returns false only if out of
 * memory. In either case, the caller frees reply_out->body. */
bool jobq__router_handle(jobq__server *server, const jobq__http_request *http,
                         jobq__http_reply *reply_out);

#endif
