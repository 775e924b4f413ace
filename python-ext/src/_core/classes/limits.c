/* SPDX-License-Identifier: MIT
 *
 * Queue.limit(), remove_limit() and limits(), which manage the concurrency and rate limits of
 * queues and of groups of jobs.
 */
#include "classes/queue.h"
#include "codec/codec.h"

PyObject *core_queue_limit(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "group",  "concurrency", "rate",
                           "per",   "weight", "ordered",     NULL};
    core_str_arg name = {.name = "queue"}, group = {.name = "group", .optional = true};
    PyObject *concurrency = Py_None, *rate = Py_None, *per = Py_None, *weight = Py_None,
             *ordered = Py_None;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&|O&$OOOOO:limit", keys, core_str_arg_read,
                                     &name, core_str_arg_read, &group, &concurrency, &rate, &per,
                                     &weight, &ordered)) {
        return NULL;
    }
    PyObject *options = Py_BuildValue("{sOsOsOsOsO}", "concurrency", concurrency, "rate", rate,
                                      "per", per, "weight", weight, "ordered", ordered);
    jobq_conf *conf = options ? core_conf_make(self->state, JOBQ_SCOPE_LIMIT, options) : NULL;
    Py_XDECREF(options);
    if (!conf) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_limit(self->queue, name.p, name.n, group.p, group.n, conf));
    PyObject *result = core_none_or_raise(self->state, rc);
    jobq_conf_free(conf);
    return result;
}

PyObject *core_queue_remove_limit(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "group", NULL};
    core_str_arg name = {.name = "queue"}, group = {.name = "group", .optional = true};
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&|O&:remove_limit", keys, core_str_arg_read,
                                     &name, core_str_arg_read, &group)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_remove_limit(self->queue, name.p, name.n, group.p, group.n));
    return core_check(self->state, rc) ? PyBool_FromLong(rc) : NULL;
}

PyObject *core_queue_limits(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", NULL};
    core_str_arg name = {.name = "queue", .optional = true};
    jobq_limits *limits = NULL;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&:limits", keys, core_str_arg_read, &name)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_limits(self->queue, name.p, name.n, &limits));
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < jobq_limits_count(limits); i++) {
        core_record record;
        jobq_limit_fields(jobq_limits_get(limits, i), core_record_begin(&record, self->state));
        core_list_add(&list, record.dict);
    }
    jobq_limits_free(limits);
    return list;
}
