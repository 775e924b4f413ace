/* SPDX-License-Identifier: MIT
 *
 * Queue._dashboard(), which passes a web request to the library for jobqueue.Dashboard.
 */
#include "classes/queue.h"

#include <jobqueue/sys/dashboard.h>

static PyObject *make_headers(const jobq_dashboard_reply *reply)
{
    PyObject *headers = PyDict_New();
    for (size_t i = 0; headers && i < reply->header_count; i++) {
        if (!core_dict_set(headers, reply->headers[i].name,
                           core_str_or_none(reply->headers[i].value))) {
            Py_CLEAR(headers);
        }
    }
    return headers;
}

/* _dashboard(method, target, base path, CSRF header, CSRF token, body, read_only, hide_payloads,
 * user) -> (status, headers, body) */
PyObject *core_queue_dashboard(core_queue *self, PyObject *args)
{
    jobq_dashboard_request request = {0};
    jobq_dashboard_reply reply = {0};
    const char *body;
    Py_ssize_t body_length;
    int read_only, hide_payloads, rc = 0;
    if (!PyArg_ParseTuple(args, "sssssy#pps:handle", &request.method, &request.target,
                          &request.base_path, &request.csrf_header, &request.csrf_token, &body,
                          &body_length, &read_only, &hide_payloads, &request.user)) {
        return NULL;
    }

    request.body = body;
    request.body_length = (size_t)body_length;
    request.read_only = read_only;
    request.hide_payloads = hide_payloads;
    CORE_CALL(self, rc, jobq_dashboard_handle(self->queue, &request, &reply));
    if (!core_check(self->state, rc)) {
        return NULL;
    }

    PyObject *result = Py_BuildValue("iNy#", reply.status, make_headers(&reply), reply.body,
                                     (Py_ssize_t)reply.length);
    jobq_dashboard_reply_free(&reply);
    return result;
}
