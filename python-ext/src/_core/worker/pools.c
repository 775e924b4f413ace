/* SPDX-License-Identifier: MIT
 *
 * The library calls behind jobqueue/pools.py.
 */
#include "worker.h"

#include <jobqueue/sys/pools.h>

/* check_pool(name, queues, options) raises if the pool is invalid, and returns its queues as a
 * list. */
PyObject *core_check_pool(PyObject *module, PyObject *args)
{
    core_state *state = core_state_of(module);
    PyObject *queues, *options, *list = NULL;
    const char *name;
    core_names names;
    if (!PyArg_ParseTuple(args, "sOO!:check_pool", &name, &queues, &PyDict_Type, &options) ||
        !core_names_read(&names, queues, "queues")) {
        return NULL;
    }
    jobq_conf *conf = core_conf_make(state, JOBQ_SCOPE_WORKER, options);
    if (conf && core_check(state, jobq_pool_check(name, names.names, names.count, conf))) {
        list = Py_NewRef(names.list);
    }
    jobq_conf_free(conf);
    core_names_free(&names);
    return list;
}

/* start_pools(names) returns (True, the index of the pool to run) in a pool's process. In the
 * supervisor, it blocks until the pools have ended and returns (False, exit code). */
PyObject *core_start_pools(PyObject *module, PyObject *list)
{
    core_names names;
    int result = 0;
    if (!core_names_read(&names, list, "pools")) {
        return NULL;
    }
    jobq_mask_process_title(); /* hides DSN passwords from `ps` */
    int rc;
    WITHOUT_GIL(rc = jobq_pools_start(names.names, names.count, &result));
    core_names_free(&names);
    return core_check(core_state_of(module), rc)
               ? Py_BuildValue("(Oi)", rc == JOBQ_POOLS_SELECTED ? Py_True : Py_False, result)
               : NULL;
}

/* Worker.configure(options) applies a pool's options on top of the worker's own. */
PyObject *core_worker_configure(core_worker *self, PyObject *options)
{
    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_WORKER, options);
    PyObject *none =
        conf ? core_none_or_raise(self->state, jobq_worker_configure(self->worker, conf)) : NULL;
    jobq_conf_free(conf);
    return none;
}
