/* SPDX-License-Identifier: MIT
 *
 * Queue methods that list jobs (jobs, dead) and retry or delete dead jobs (retry, forget, flush).
 */
#include "core.h"

/* ---- lists ----------------------------------------------------------------------------------- */

/* Selects the jobs to list. */
typedef struct {
    core_queue *queue;
    const char *name; /* queue name, or NULL to list dead jobs by `filter` */
    size_t name_n;
    jobq_state state;
    jobq_filter filter;
} list_query;

static jobq_list *fetch(const list_query *s, size_t limit, const char *after)
{
    jobq_list *list = NULL;
    jobq_queue *handle = s->queue->queue;
    int rc = 0;
    if (s->name) {
        CORE_CALL(s->queue, rc,
                  jobq_queue_jobs(handle, s->name, s->name_n, s->state, limit, after, &list));
    } else {
        CORE_CALL(s->queue, rc, jobq_queue_dead(handle, &s->filter, limit, after, &list));
    }
    if (!PyErr_Occurred() && rc < 0) {
        core_raise_last(s->queue->state);
    }
    return PyErr_Occurred() ? NULL : list;
}

static PyObject *make_page(const list_query *s, size_t limit, const char *cursor)
{
    jobq_list *list = fetch(s, limit, cursor);
    PyObject *page = list ? PyList_New(0) : NULL;
    for (size_t i = 0; page && i < jobq_list_count(list); i++) {
        PyObject *info = core_info_make(s->queue->state, jobq_list_get(list, i));
        if (!info || PyList_Append(page, info) < 0) {
            Py_CLEAR(page);
        }
        Py_XDECREF(info);
    }
    jobq_list_free(list);
    return page;
}

PyObject *core_queue_jobs(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "state", "limit", "after", NULL};
    core_str_arg queue = {.name = "queue"}, state = {.name = "state"};
    core_str_arg after = {.name = "after", .optional = true};
    core_int_arg limit = {"limit", 50};
    list_query s = {.queue = self};
    if (!core_queue_check_initialized(self) ||
        !PyArg_ParseTupleAndKeywords(args, kwargs, "O&O&|O&O&:jobs", keys, core_str_arg_read,
                                     &queue, core_str_arg_read, &state, core_int_arg_read, &limit,
                                     core_str_arg_read, &after)) {
        return NULL;
    }
    s.name = queue.p;
    s.name_n = queue.n;
    if (jobq_state_parse(state.p, &s.state) < 0) {
        return core_raise_last(self->state);
    }
    return make_page(&s, (size_t)limit.value, after.p);
}

/* ---- filters --------------------------------------------------------------------------------- */

static bool read_age(PyObject *older_than, jobq_filter *filter)
{
    filter->size = sizeof(*filter);
    return older_than == Py_None || core_seconds(older_than, "older_than", &filter->older_than_ms);
}

typedef struct {
    core_str_arg queue, name, reason;
} filter_args;

#define FILTER_ARGS_INIT                                                         \
    {                                                                            \
        {.name = "queue", .optional = true}, {.name = "name", .optional = true}, \
            {.name = "reason", .optional = true},                                \
    }

static void copy_filter_args(const filter_args *fields, jobq_filter *filter)
{
    filter->queue = fields->queue.p;
    filter->name = fields->name.p;
    filter->reason = fields->reason.p;
}

static bool read_filter(const filter_args *fields, PyObject *older_than, jobq_filter *filter)
{
    copy_filter_args(fields, filter);
    return read_age(older_than, filter);
}

PyObject *core_queue_dead(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "name", "reason", "older_than", "limit", "after", NULL};
    filter_args fields = FILTER_ARGS_INIT;
    core_str_arg after = {.name = "after", .optional = true};
    PyObject *older_than = Py_None;
    core_int_arg limit = {"limit", 50};
    list_query s = {.queue = self};
    if (!core_queue_check_initialized(self) ||
        !PyArg_ParseTupleAndKeywords(args, kwargs, "|O&O&O&OO&O&:dead", keys, core_str_arg_read,
                                     &fields.queue, core_str_arg_read, &fields.name,
                                     core_str_arg_read, &fields.reason, &older_than,
                                     core_int_arg_read, &limit, core_str_arg_read, &after) ||
        !read_filter(&fields, older_than, &s.filter)) {
        return NULL;
    }
    return make_page(&s, (size_t)limit.value, after.p);
}

/* ---- retry, forget --------------------------------------------------------------------------- */

typedef struct {
    core_queue *queue;
    int action;
    jobq_filter filter;
    PyObject *older_than;
    core_names ids;
    int *results;
    core_flag all, dry_run;
    bool by_ids, flush; /* flush selects all dead jobs by default */
} dead_request;

static PyObject *list_failed_ids(const dead_request *request)
{
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < request->ids.count; i++) {
        if (request->results[i] < 0 &&
            PyList_Append(list, PyList_GetItem(request->ids.list, (Py_ssize_t)i)) < 0) {
            Py_CLEAR(list);
        }
    }
    return list;
}

/* Raises if some ids could not be processed. The others have already been processed. */
static void raise_partial_error(const dead_request *request)
{
    int64_t why = 0;
    CORE_CALL(request->queue, why,
              jobq_queue_partial_error(request->queue->queue, request->ids.names,
                                       request->ids.count, request->results));
    if (PyErr_Occurred() || why == 0) {
        return;
    }
    if (why == JOBQ_EEXISTS) {
        core_raise_last(request->queue->state);
        return;
    }
    PyObject *message = PyUnicode_FromString(jobq_error_message(jobq_error_last()));
    PyObject *list = message ? list_failed_ids(request) : NULL;
    if (list) {
        core_raise_not_found(request->queue->state, list, message);
    }
    Py_XDECREF(list);
    Py_XDECREF(message);
}

static PyObject *apply_to_ids(dead_request *request)
{
    int64_t done = 0;
    request->results = PyMem_Calloc(request->ids.count, sizeof(*request->results));
    if (!request->results) {
        return PyErr_NoMemory();
    }
    CORE_CALL(request->queue, done,
              jobq_queue_resolve_dead_ids(request->queue->queue, request->action,
                                          request->ids.names, request->ids.count,
                                          request->dry_run.value, request->results));
    if (!PyErr_Occurred() && done < 0) {
        core_raise_last(request->queue->state);
    } else if (!PyErr_Occurred()) {
        raise_partial_error(request);
    }
    PyMem_Free(request->results);
    return PyErr_Occurred() ? NULL : PyLong_FromLongLong(done);
}

static bool has_filter(const dead_request *request)
{
    return request->filter.queue || request->filter.name || request->filter.reason ||
           request->older_than != Py_None;
}

static PyObject *apply_to_filter(dead_request *request)
{
    int64_t done = 0;
    if (!read_age(request->older_than, &request->filter)) {
        return NULL;
    }
    CORE_CALL(request->queue, done,
              jobq_queue_resolve_dead(request->queue->queue, request->action, &request->filter,
                                      request->dry_run.value, NULL, NULL, NULL));
    if (!PyErr_Occurred() && done < 0) {
        core_raise_last(request->queue->state);
    }
    return PyErr_Occurred() ? NULL : PyLong_FromLongLong(done);
}

/* Accepts one id, an iterable of ids, or None to select by filter. */
static bool read_ids(dead_request *request, PyObject *ids)
{
    PyObject *list = NULL;
    request->by_ids = ids && ids != Py_None;
    if (!request->by_ids) {
        return true;
    }
    if (PyUnicode_Check(ids)) {
        list = PyList_New(0);
        if (!list || PyList_Append(list, ids) < 0) {
            Py_XDECREF(list);
            return false;
        }
        ids = list;
    }
    const bool done = core_names_read(&request->ids, ids, "ids");
    Py_XDECREF(list);
    return done;
}

static PyObject *apply_dead_action(dead_request *request, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"ids", "queue", "name", "reason", "older_than", "all", "dry_run", NULL};
    filter_args fields = FILTER_ARGS_INIT;
    PyObject *ids = NULL, *done = NULL;
    request->older_than = Py_None;
    request->all.name = "all";
    request->dry_run.name = "dry_run";
    if (!core_queue_check_initialized(request->queue) ||
        !PyArg_ParseTupleAndKeywords(args, kwargs, "|O$O&O&O&OO&O&", keys, &ids, core_str_arg_read,
                                     &fields.queue, core_str_arg_read, &fields.name,
                                     core_str_arg_read, &fields.reason, &request->older_than,
                                     core_flag_read, &request->all, core_flag_read,
                                     &request->dry_run) ||
        !read_ids(request, ids)) {
        return NULL;
    }
    copy_filter_args(&fields, &request->filter);
    const bool filtered =
        request->all.value || has_filter(request) || (request->flush && !request->by_ids);
    if (jobq_selection_check(request->by_ids, request->ids.count, filtered) < 0) {
        core_raise_last(request->queue->state);
    } else {
        done = request->by_ids ? apply_to_ids(request) : apply_to_filter(request);
    }
    core_names_free(&request->ids);
    return done;
}

PyObject *core_queue_retry(core_queue *self, PyObject *args, PyObject *kwargs)
{
    dead_request request = {.queue = self, .action = JOBQ_DEAD_RETRY};
    return apply_dead_action(&request, args, kwargs);
}

PyObject *core_queue_forget(core_queue *self, PyObject *args, PyObject *kwargs)
{
    dead_request request = {.queue = self, .action = JOBQ_DEAD_FORGET};
    return apply_dead_action(&request, args, kwargs);
}

PyObject *core_queue_flush(core_queue *self, PyObject *args, PyObject *kwargs)
{
    dead_request request = {.queue = self, .action = JOBQ_DEAD_FORGET, .flush = true};
    return apply_dead_action(&request, args, kwargs);
}
