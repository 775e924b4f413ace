/* SPDX-License-Identifier: MIT
 *
 * Starts a worker, and passes it the requests to stop or restart.
 */
#include "classes/worker.h"

/* Starts the worker. With `single_job`, it runs inline and ends after at most one job. Returns this
 * process's JOBQ_ROLE_*, or an error code. The master returns only when its pool has ended, with
 * the exit code in *code_out. The GIL is released meanwhile, so another thread can call stop() at
 * any time. */
static int start(core_worker *self, const core_names *names, const jobq_conf *overrides,
                 bool single_job, int *code_out)
{
    int role;
    if (!single_job) { /* a child must not inherit open connections */
        core_queues_disconnect(self->state);
        jobq_mask_process_title(); /* hides DSN passwords from `ps` */
    }

    self->is_child = self->finishing = self->stop_requested = self->restart_requested = false;
    self->starting = true;
    self->saved_thread = PyEval_SaveThread();
    role = single_job
               ? jobq_worker_start_one(self->worker, names->names, names->count)
               : jobq_worker_start(self->worker, names->names, names->count, overrides, code_out);
    if (self->saved_thread) { /* a forked child already has the GIL */
        PyThreadState *thread = self->saved_thread;
        self->saved_thread = NULL;
        PyEval_RestoreThread(thread);
    }
    core_worker_finish_startup(self);
    self->is_child = !single_job && role == JOBQ_ROLE_CHILD;
    return single_job && role >= 0 ? JOBQ_ROLE_INLINE : role;
}

/* start(queues, overrides, single_job) -> (ROLE_*, exit code). The overrides are a dict of options
 * or a capsule with the command line's options, which classes/console.c owns. */
PyObject *core_worker_start(core_worker *self, PyObject *args)
{
    PyObject *queues, *overrides;
    core_names names;
    int single_job, code = 0, role = -1;
    if (!PyArg_ParseTuple(args, "OOp:start", &queues, &overrides, &single_job) ||
        !core_names_read(&names, queues, "queues")) {
        return NULL;
    }

    const bool borrowed = PyCapsule_IsValid(overrides, CORE_CONF_CAPSULE);
    jobq_conf *conf = borrowed ? PyCapsule_GetPointer(overrides, CORE_CONF_CAPSULE)
                               : core_conf_make(self->state, JOBQ_SCOPE_WORKER, overrides);
    if (conf) {
        role = start(self, &names, conf, single_job != 0, &code);
    }
    if (conf && role < 0) {
        core_raise_last(self->state);
    }
    if (!borrowed) {
        jobq_conf_free(conf);
    }
    core_names_free(&names);
    return role < 0 ? NULL : Py_BuildValue("(ii)", role, code);
}

/* Requests a graceful stop. Any thread may call this, but the library's worker must not be used
 * while it is `starting` or `finishing`. During the start, the request is saved for later.
 * Neither flag can change during this call, which holds the GIL. */
PyObject *core_worker_stop(core_worker *self, PyObject *Py_UNUSED(args))
{
    if (self->starting) {
        self->stop_requested = true;
    } else if (!self->finishing) {
        jobq_worker_stop(self->worker);
    }
    Py_RETURN_NONE;
}

/* Requests a restart, with the same precautions as core_worker_stop(). */
PyObject *core_worker_restart(core_worker *self, PyObject *Py_UNUSED(args))
{
    if (self->starting) {
        self->restart_requested = true;
    } else if (!self->finishing) {
        jobq_worker_restart(self->worker);
    }
    Py_RETURN_NONE;
}

/* Passes on the requests that were saved during the start. A master stays in start() until its pool
 * ends, so hooks.c also calls this before a fork. */
void core_worker_finish_startup(core_worker *self)
{
    self->starting = false;
    if (self->stop_requested) {
        self->stop_requested = false;
        jobq_worker_stop(self->worker);
    }
    if (self->restart_requested) {
        self->restart_requested = false;
        jobq_worker_restart(self->worker);
    }
}
