/* SPDX-License-Identifier: MIT
 *
 * Queue.pause(), resume(), restart_workers(), cancel(), clear() and prune().
 */
#include "classes/queue.h"

static PyObject *count_or_raise(core_queue *self, int64_t rc)
{
    return core_check(self->state, rc) ? PyLong_FromLongLong(rc) : NULL;
}

PyObject *core_queue_pause(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "ttl", NULL};
    core_str_arg name = {.name = "queue", .optional = true};
    PyObject *ttl = NULL;
    int64_t ttl_ms = 0;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&O:pause", keys, core_str_arg_read, &name,
                                     &ttl) ||
        (ttl && !core_read_duration(ttl, "ttl", &ttl_ms))) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_pause(self->queue, name.p, name.n, ttl_ms));
    return core_none_or_raise(self->state, rc);
}

PyObject *core_queue_resume(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", NULL};
    core_str_arg name = {.name = "queue", .optional = true};
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&:resume", keys, core_str_arg_read, &name)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_resume(self->queue, name.p, name.n));
    return core_none_or_raise(self->state, rc);
}

PyObject *core_queue_restart_workers(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "name", NULL};
    core_str_arg served = {.name = "queue", .optional = true};
    core_str_arg name = {.name = "name", .optional = true};
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&O&:restart_workers", keys, core_str_arg_read,
                                     &served, core_str_arg_read, &name)) {
        return NULL;
    }
    CORE_CALL(self, rc,
              jobq_queue_restart_selected(self->queue, served.p, served.n, name.p, name.n));
    return core_none_or_raise(self->state, rc);
}

/* Returns the two numbers of a jobq_restart_mark, which are -1 if the store is unavailable. */
PyObject *core_queue_restart_mark(core_queue *self, PyObject *Py_UNUSED(args))
{
    jobq_restart_mark mark = {-1, -1};
    CORE_CALL(self, mark, jobq_queue_restart_mark(self->queue));
    return PyErr_Occurred()
               ? NULL
               : Py_BuildValue("LL", (long long)mark.generation, (long long)mark.control_version);
}

PyObject *core_queue_cancel(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"id", "hard", NULL};
    core_str_arg id = {.name = "id"};
    core_bool_arg hard = {"hard", false};
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&|O&:cancel", keys, core_str_arg_read, &id,
                                     core_bool_arg_read, &hard)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_cancel(self->queue, id.p, id.n, hard.value));
    if (!PyErr_Occurred() && rc == JOBQ_ENOTFOUND) {
        Py_RETURN_FALSE;
    }
    return core_check(self->state, rc) ? Py_NewRef(Py_True) : NULL;
}

PyObject *core_queue_clear(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", NULL};
    core_str_arg name = {.name = "queue"};
    int64_t cleared = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&:clear", keys, core_str_arg_read, &name)) {
        return NULL;
    }
    CORE_CALL(self, cleared, jobq_queue_clear(self->queue, name.p, name.n, NULL, NULL));
    return count_or_raise(self, cleared);
}

/* Dead jobs are deleted by age only if older_than is given. */
PyObject *core_queue_prune(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"dry_run", "older_than", NULL};
    core_bool_arg dry_run = {"dry_run", false};
    PyObject *older_than = Py_None;
    jobq_filter filter = {.size = sizeof(filter)};
    int64_t pruned = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&O:prune", keys, core_bool_arg_read, &dry_run,
                                     &older_than) ||
        (older_than != Py_None &&
         !core_read_duration(older_than, "older_than", &filter.older_than_ms))) {
        return NULL;
    }
    CORE_CALL(self, pruned,
              jobq_queue_prune(self->queue, older_than == Py_None ? NULL : &filter, dry_run.value,
                               NULL, NULL));
    return count_or_raise(self, pruned);
}
