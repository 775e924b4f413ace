/* SPDX-License-Identifier: MIT
 *
 * Checks an HTTP request, finds its route or static file, and runs the handler. The reply is built
 * in memory, so that an error can replace it. POST requests, which change the store, are logged,
 * unless they are dry runs.
 *
 * Functions that return int return 0, or a negative value after recording an error reply.
 */
#include "server/http/router.h"

#include <stdlib.h>
#include <string.h>

#include "server/cache/sampler.h"
#include "server/http/access.h"
#include "server/http/assets.h"
#include "server/request.h"
#include "server/routes/api.h"
#include "util/str.h"

enum { MAX_TARGET_BYTES = 8192, MAX_LOGGED_BYTES = 4096 };

static const char json_type[] = "application/json";

const jobq__http_header jobq__security_headers[] = {
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
     "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"X-Frame-Options", "DENY"},
    {"Referrer-Policy", "same-origin"},
    {"Cross-Origin-Opener-Policy", "same-origin"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
    {"Cache-Control", "no-store"},
    {0},
};

/* The route table of every module. assets.c serves the dashboard and /api/openapi.json. */
static const jobq__route *const tables[] = {
    jobq__api_status_routes,   jobq__api_queue_routes,
    jobq__api_job_routes,      jobq__api_name_routes,
    jobq__api_dead_routes,     jobq__api_rerun_routes,
    jobq__api_schedule_routes, jobq__api_flow_routes,
    jobq__api_doctor_routes,   jobq__overview_routes,
    jobq__prometheus_routes,   jobq__api_step_routes,
    jobq__api_action_routes,   NULL,
};

typedef struct {
    const jobq__http_request *http;
    jobq__http_reply *reply;
    jobq__request request;
    char target[MAX_TARGET_BYTES + 1]; /* a copy that is split and decoded in place */
    char *path, *query;                /* parts of `target`; the path omits --path-prefix */
    bool is_change; /* an authenticated POST to a route, and no dry run; logged even if it fails */
} http_call;

static void set_extra_header(jobq__http_reply *reply, const char *name, const char *value)
{
    reply->header_name = name;
    snprintf(reply->header_value, sizeof(reply->header_value), "%s", value);
}

static int split_target(http_call *call)
{
    const jobq__server *server = call->request.server;
    const size_t length = strlen(call->http->target), prefix_length = strlen(server->prefix);

    if (length > MAX_TARGET_BYTES)
        return jobq__request_fail(&call->request, 414, "limit", "the URL is longer than %d bytes",
                                  MAX_TARGET_BYTES);
    if (call->http->target[0] != '/')
        return jobq__request_fail(&call->request, 400, "invalid_argument",
                                  "the request target must be a path that starts with \"/\"");
    memcpy(call->target, call->http->target, length + 1);
    call->query = call->target + strcspn(call->target, "?");
    if (*call->query)
        *call->query++ = '\0';
    call->path = call->target + prefix_length;
    if (strncmp(call->target, server->prefix, prefix_length) != 0 ||
        (*call->path && *call->path != '/'))
        return jobq__request_fail(&call->request, 404, "not_found", "all paths start with %s/",
                                  server->prefix);
    return 0;
}

/* A placeholder in the pattern, as in "/api/jobs/{id}/retry", matches one non-empty path
 * segment. */
static bool matches(const char *pattern, const char *path)
{
    const size_t start = strcspn(pattern, "{");
    size_t length;

    if (!pattern[start])
        return strcmp(pattern, path) == 0;
    if (strncmp(pattern, path, start) != 0)
        return false;
    length = strcspn(path + start, "/");
    return length > 0 && strcmp(pattern + strcspn(pattern, "}") + 1, path + start + length) == 0;
}

/* Returns the route for the method and path, or NULL if the path is unknown. If only the method
 * differs, it still returns the route, so that the reply is 405 instead of 404. */
static const jobq__route *find_route(const char *method, const char *path)
{
    const jobq__route *with_other_method = NULL;

    for (size_t i = 0; tables[i]; i++)
        for (const jobq__route *route = tables[i]; route->method; route++) {
            if (!matches(route->path, path))
                continue;
            if (strcmp(route->method, method) == 0)
                return route;
            with_other_method = route;
        }
    return with_other_method;
}

/* Sets request.path_parameter to the segment that matched the route's placeholder, if it has one.
 *
 * The segment is decoded after matching, so that a name may contain an encoded slash. Web servers
 * and frameworks decode or reject those, so an embedded dashboard's page encodes "/", "%" and some
 * dots twice, and the segment is decoded twice. */
static int read_path_parameter(http_call *call, const jobq__route *route)
{
    const size_t start = strcspn(route->path, "{");
    char *segment = call->path + start;

    if (!route->path[start])
        return 0;
    segment[strcspn(segment, "/")] = '\0';
    if (!jobq__percent_decode(segment) ||
        (call->request.server->embedded && !jobq__percent_decode(segment)))
        return jobq__request_fail(&call->request, 400, "invalid_argument",
                                  "the path has an invalid %%XX escape or a NUL byte");
    call->request.path_parameter = segment;
    return 0;
}

static int require_method(http_call *call, const char *method)
{
    if (strcmp(call->http->method, method) == 0)
        return 0;
    set_extra_header(call->reply, "Allow", strcmp(method, "GET") == 0 ? "GET, HEAD" : method);
    return jobq__request_fail(&call->request, 405, "method_not_allowed", "this path requires %s",
                              method);
}

static int require_token(http_call *call)
{
    if (call->request.server->embedded ||
        jobq__access_has_token(call->request.server, call->http->authorization))
        return 0;
    set_extra_header(call->reply, "WWW-Authenticate", "Bearer realm=\"jobqueue\"");
    return jobq__request_fail(&call->request, 401, "unauthorized",
                              "the access token is missing or wrong; send it in the header "
                              "\"Authorization: Bearer TOKEN\"");
}

/* Returns the queue that a request refers to, or NULL if it names none. */
static const char *find_queue_name(const jobq__request *request, const jobq__route *route)
{
    if (strncmp(route->path, "/api/queues/", strlen("/api/queues/")) == 0)
        return request->path_parameter;
    return jobq__request_string(request, "queue");
}

/* Call it after the parameters have been checked, because a route that cannot do a dry run must
 * have rejected `dry_run`. The header tells an embedding application not to log the request. */
static int detect_dry_run(http_call *call)
{
    bool is_dry_run = false;

    if (jobq__request_bool(&call->request, "dry_run", &is_dry_run) < 0)
        return JOBQ_EINVAL;
    if (is_dry_run) {
        call->is_change = false;
        set_extra_header(call->reply, "Jobqueue-Dry-Run", "true");
    }
    return 0;
}

static int authorize_and_parse(http_call *call, const jobq__route *route)
{
    jobq__request *request = &call->request;

    if ((!route->no_token && require_token(call) < 0) || require_method(call, route->method) < 0)
        return JOBQ_EINVAL;

    call->is_change = strcmp(route->method, "POST") == 0;
    if (call->is_change && request->server->options.read_only)
        return jobq__request_fail(request, 403, "read_only",
                                  request->server->embedded
                                      ? "your access is read-only"
                                      : "the server was started with --read-only");
    if (read_path_parameter(call, route) < 0 || jobq__request_parse_query(request, call->query) < 0)
        return JOBQ_EINVAL;
    if (call->is_change &&
        (jobq__request_check_post_parameters(request, route) < 0 || detect_dry_run(call) < 0))
        return JOBQ_EINVAL;
    /* If the store is known to hang, reply with 503 at once instead of blocking the event loop. */
    if (!route->never_blocks && jobq__sampler_check_timeout(request->server->sampler, request) < 0)
        return JOBQ_EINVAL;
    return 0;
}

static int run_route(http_call *call, const jobq__route *route)
{
    jobq__request *request = &call->request;
    const bool is_json = !route->content_type;
    int rc;

    if (authorize_and_parse(call, route) < 0)
        return JOBQ_EINVAL;

    call->reply->content_type = is_json ? json_type : route->content_type;
    if (is_json)
        *request->json = jobq__json_begin(request->out);
    request->json->hidden_fields = jobq__api_hidden_fields(request->server);
    /* Only someone who may remove a pause or limit needs the value that it selects. */
    request->json->hides_credentials = request->server->options.read_only;
    rc = route->handle(request);
    /* Invalidate the cached replies and job counts. This is needed even after a failure, because
     * the request may have made a part of its change. */
    if (call->is_change) {
        request->server->changed_at_ms = jobq__clock_wall_ms();
        jobq__sampler_note_change(request->server->sampler, find_queue_name(request, route));
    }
    if (rc < 0)
        return jobq__request_fail_library(request, rc);
    if (is_json)
        jobq__json_close(request->json, '}');
    return 0;
}

/* Redirects "/PREFIX" to "/PREFIX/", because the dashboard's relative URLs need the slash. */
static int redirect_to_dashboard(http_call *call)
{
    call->request.status = 302;
    call->reply->content_type = "text/plain";
    call->reply->header_name = "Location";
    snprintf(call->reply->header_value, sizeof(call->reply->header_value), "%s/",
             call->request.server->prefix);
    return 0;
}

static int dispatch(http_call *call)
{
    const bool is_embedded = call->request.server->embedded != NULL;
    const jobq__route *route;
    bool is_api;

    if (!is_embedded &&
        jobq__access_check_site(&call->request, call->http->host, call->http->origin) < 0)
        return JOBQ_EINVAL;
    if (split_target(call) < 0)
        return JOBQ_EINVAL;
    if (!*call->path)
        return redirect_to_dashboard(call);

    route = find_route(call->http->method, call->path);
    is_api = strncmp(call->path, "/api/", strlen("/api/")) == 0;
    /* /metrics and /health describe a server process, which an embedded dashboard lacks. */
    if (route && (is_api || !is_embedded))
        return run_route(call, route);

    /* What remains is a static file or an unknown path. Those outside /api/ are public. */
    if (is_api && require_token(call) < 0)
        return JOBQ_EINVAL;
    call->reply->content_type =
        jobq__assets_write(call->request.server, call->path, call->request.out);
    if (!call->reply->content_type)
        return jobq__request_fail(&call->request, 404, "not_found",
                                  "there is nothing at this path");
    return require_method(call, "GET");
}

/* Logs a POST. Spaces, control characters and non-ASCII bytes in the target are percent-encoded, so
 * that a hostile URL can forge neither a log line nor a field. */
static void log_change(const http_call *call)
{
    const unsigned char *p = (const unsigned char *)call->http->target;
    char target[MAX_LOGGED_BYTES + sizeof("%XX")] = "";

    for (size_t n = 0; *p && n < MAX_LOGGED_BYTES; p++)
        n += (size_t)snprintf(target + n, sizeof(target) - n,
                              *p > ' ' && *p < 0x7f ? "%c" : "%%%02X", *p);
    jobq__server_report(call->request.server, JOBQ_SERVER_CHANGE, "client=%s status=%d %s %s%s",
                        call->http->client, call->request.status, call->http->method, target,
                        *p ? " (truncated)" : "");
}

/* Returns false if memory ran out while the body was written. */
static bool close_body(FILE *out)
{
    const bool is_written = !ferror(out);

    return fclose(out) == 0 && is_written;
}

/* Replaces the body with the request's error. */
static bool write_error(const jobq__request *request, jobq__http_reply *reply)
{
    jobq__json json;
    FILE *out;

    free(reply->body);
    reply->body = NULL;
    reply->content_type = json_type;
    out = open_memstream(&reply->body, &reply->length);
    if (!out)
        return false;

    json = jobq__json_begin(out);
    jobq__json_open(&json, "error", '{');
    jobq__json_string(&json, "code", request->error_code);
    jobq__json_string(&json, "message", request->error_message);
    jobq__json_close(&json, '}');
    jobq__json_close(&json, '}');
    return close_body(out);
}

bool jobq__router_handle(jobq__server *server, const jobq__http_request *http,
                         jobq__http_reply *reply_out)
{
    const jobq_slice body = jobq__str_skip_bom(http->body, http->body_length);
    jobq__json json = {0};
    http_call call = {
        .http = http,
        .reply = reply_out,
        .request = {.server = server, .queue = server->queue, .json = &json, .status = 200},
    };
    bool is_written;

    *reply_out = (jobq__http_reply){0};
    call.request.client = http->client;
    call.request.body = body.p;
    call.request.body_length = body.n;
    call.request.out = open_memstream(&reply_out->body, &reply_out->length);
    if (!call.request.out)
        return false;

    dispatch(&call); /* a failure sets call.request.error_code */
    is_written = close_body(call.request.out);
    if (call.is_change && !server->embedded)
        log_change(&call);
    reply_out->status = call.request.status;
    return call.request.error_code ? write_error(&call.request, reply_out) : is_written;
}
