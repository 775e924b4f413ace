/* SPDX-License-Identifier: MIT
 *
 * Queue methods that list jobs (jobs, dead) and retry or delete dead jobs (retry, forget).
 */
#include "classes/job.h"

/* The arguments that select dead (permanently failed) jobs. */
typedef struct {
    core_str_arg queue, name, reason;
    PyObject *older_than;
} filter_args;

static filter_args default_filter_args(void)
{
    return (filter_args){.queue = {"queue", .optional = true},
                         .name = {"name", .optional = true},
                         .reason = {"reason", .optional = true},
                         .older_than = Py_None};
}

static bool read_filter(const filter_args *args, jobq_filter *filter)
{
    *filter = (jobq_filter){.size = sizeof(*filter),
                            .queue = args->queue.p,
                            .name = args->name.p,
                            .reason = args->reason.p};
    return args->older_than == Py_None ||
           core_read_duration(args->older_than, "older_than", &filter->older_than_ms);
}

/* Converts the result of a library call to a list of JobInfos, and frees it. */
static PyObject *make_page(core_queue *self, int rc, jobq_list *list)
{
    PyObject *page = core_check(self->state, rc) ? PyList_New(0) : NULL;
    for (size_t i = 0; page && i < jobq_list_count(list); i++) {
        core_list_add(&page, core_info_make(self->state, jobq_list_get(list, i)));
    }
    jobq_list_free(list);
    return page;
}

PyObject *core_queue_jobs(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "state", "limit", "after", NULL};
    core_str_arg queue = {.name = "queue"}, state_name = {.name = "state"};
    core_str_arg after = {.name = "after", .optional = true};
    core_int_arg limit = {"limit", 50};
    jobq_state state;
    jobq_list *list = NULL;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&O&|O&O&:jobs", keys, core_str_arg_read,
                                     &queue, core_str_arg_read, &state_name, core_int_arg_read,
                                     &limit, core_str_arg_read, &after) ||
        !core_check(self->state, jobq_state_parse(state_name.p, &state))) {
        return NULL;
    }
    CORE_CALL(
        self, rc,
        jobq_queue_jobs(self->queue, queue.p, queue.n, state, (size_t)limit.value, after.p, &list));
    return make_page(self, rc, list);
}

PyObject *core_queue_dead(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "name", "reason", "older_than", "limit", "after", NULL};
    filter_args fields = default_filter_args();
    core_str_arg after = {.name = "after", .optional = true};
    core_int_arg limit = {"limit", 50};
    jobq_filter filter;
    jobq_list *list = NULL;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&O&O&OO&O&:dead", keys, core_str_arg_read,
                                     &fields.queue, core_str_arg_read, &fields.name,
                                     core_str_arg_read, &fields.reason, &fields.older_than,
                                     core_int_arg_read, &limit, core_str_arg_read, &after) ||
        !read_filter(&fields, &filter)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_dead(self->queue, &filter, (size_t)limit.value, after.p, &list));
    return make_page(self, rc, list);
}

/* Raises if some ids could not be processed. The others have already been processed. */
static void raise_partial_error(core_queue *self, const core_names *ids, const int *results)
{
    int64_t code = 0;
    CORE_CALL(self, code, jobq_queue_partial_error(self->queue, ids->names, ids->count, results));
    if (PyErr_Occurred() || code == 0) {
        return;
    }
    if (code == JOBQ_EEXISTS) {
        core_raise_last(self->state);
        return;
    }
    PyObject *message = core_str_or_none(jobq_error_message(jobq_error_last()));
    PyObject *failed = message ? PyList_New(0) : NULL;
    for (size_t i = 0; failed && i < ids->count; i++) {
        if (results[i] < 0) {
            core_list_add(&failed, Py_NewRef(PyList_GetItem(ids->list, (Py_ssize_t)i)));
        }
    }
    core_raise_not_found(self->state, failed, message);
}

static PyObject *apply_to_ids(core_queue *self, bool retries, const core_names *ids, unsigned flags)
{
    int64_t count = 0;
    int *results = PyMem_Calloc(ids->count, sizeof(*results));
    if (!results) {
        return PyErr_NoMemory();
    }
    CORE_CALL(self, count,
              retries
                  ? jobq_queue_retry_dead_ids(self->queue, ids->names, ids->count, flags, results)
                  : jobq_queue_delete_dead_ids(self->queue, ids->names, ids->count,
                                               flags & JOBQ_RETRY_DRY_RUN, results));
    if (core_check(self->state, count)) {
        raise_partial_error(self, ids, results);
    }
    PyMem_Free(results);
    return PyErr_Occurred() ? NULL : PyLong_FromLongLong(count);
}

static PyObject *apply_to_filter(core_queue *self, bool retries, const filter_args *fields,
                                 unsigned flags)
{
    int64_t count = 0;
    jobq_filter filter;
    if (!read_filter(fields, &filter)) {
        return NULL;
    }
    CORE_CALL(self, count,
              (retries ? jobq_queue_retry_dead(self->queue, &filter, flags, NULL, NULL, NULL)
                       : jobq_queue_delete_dead(self->queue, &filter, flags & JOBQ_RETRY_DRY_RUN,
                                                NULL, NULL)));
    return core_check(self->state, count) ? PyLong_FromLongLong(count) : NULL;
}

/* Reads one id, an iterable of ids, or None. A single id is not split at commas. */
static bool read_ids(core_names *ids, PyObject *value)
{
    PyObject *list = PyUnicode_Check(value) ? Py_BuildValue("[O]", value) : Py_NewRef(value);
    const bool ok = list && core_names_read(ids, list, "ids");
    Py_XDECREF(list);
    return ok;
}

static PyObject *apply_action(core_queue *self, bool retries, PyObject *args, PyObject *kwargs)
{
    char *keys[] = {"ids",        "queue", "name",    "reason",
                    "older_than", "all",   "dry_run", retries ? "fresh" : NULL,
                    NULL};
    filter_args fields = default_filter_args();
    core_bool_arg all = {"all", false}, dry_run = {"dry_run", false}, fresh = {"fresh", false};
    PyObject *id_list = Py_None, *count = NULL;
    core_names ids;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, retries ? "|O$O&O&O&OO&O&O&" : "|O$O&O&O&OO&O&",
                                     keys, &id_list, core_str_arg_read, &fields.queue,
                                     core_str_arg_read, &fields.name, core_str_arg_read,
                                     &fields.reason, &fields.older_than, core_bool_arg_read, &all,
                                     core_bool_arg_read, &dry_run, core_bool_arg_read, &fresh) ||
        !read_ids(&ids, id_list)) {
        return NULL;
    }
    const unsigned flags =
        (dry_run.value ? JOBQ_RETRY_DRY_RUN : 0U) | (fresh.value ? JOBQ_RETRY_FRESH : 0U);
    const bool by_ids = id_list != Py_None;
    const bool by_filter = all.value || fields.queue.p || fields.name.p || fields.reason.p ||
                           fields.older_than != Py_None;
    if (core_check(self->state, jobq_selection_check(by_ids, ids.count, by_filter))) {
        count = by_ids ? apply_to_ids(self, retries, &ids, flags)
                       : apply_to_filter(self, retries, &fields, flags);
    }
    core_names_free(&ids);
    return count;
}

PyObject *core_queue_retry(core_queue *self, PyObject *args, PyObject *kwargs)
{
    return apply_action(self, /* retries */ true, args, kwargs);
}

PyObject *core_queue_forget(core_queue *self, PyObject *args, PyObject *kwargs)
{
    return apply_action(self, /* retries */ false, args, kwargs);
}
