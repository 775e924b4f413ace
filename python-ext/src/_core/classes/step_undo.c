/* SPDX-License-Identifier: MIT
 *
 * The native methods of Job for undoing a failed job. A step (a part of a handler whose outcome is
 * stored) can have an undo, a function that reverses it, such as the refund of a charge. Before
 * such a job fails for good, it can be suspended and run again only to execute its undos.
 *
 * STEP_CALL(self, step, result, call) makes the library call with the job locked, and sets `result`
 * to `step` as a Python tuple.
 */
#include "classes/step_call.h"

/* _commit() marks a point of no return: the steps so far are never undone. */
PyObject *core_job_commit(core_job *self, PyObject *Py_UNUSED(unused))
{
    jobq_step step = {0};
    PyObject *result = NULL;
    STEP_CALL(self, step, result, jobq_job_commit(self->job, &step));
    return result;
}

PyObject *core_job_is_undoing(core_job *self, PyObject *Py_UNUSED(unused))
{
    int rc;
    if (!core_job_lock(self)) {
        return NULL;
    }
    WITHOUT_GIL(rc = jobq_job_is_undoing(self->job));
    core_lock_release(self->lock);
    return core_check(self->state, rc) ? PyBool_FromLong(rc) : NULL;
}

/* _check_undos() is called after the handler has ended. If the job must now fail, for example
 * because its last undo has run, it returns (whether all undos ran, reason, error class, message,
 * trace). Otherwise it returns None. */
PyObject *core_job_check_undos(core_job *self, PyObject *Py_UNUSED(unused))
{
    jobq_undo_end end;
    int rc;
    if (!core_job_lock(self)) {
        return NULL;
    }
    WITHOUT_GIL(rc = jobq_attempt_check_undos(self->job, &end));
    core_lock_release(self->lock);
    if (rc <= 0) {
        return core_none_or_raise(self->state, rc);
    }
    return Py_BuildValue("(OsNNN)", end.is_undone ? Py_True : Py_False, end.reason,
                         core_str_or_none(end.error_class), core_str_or_none(end.message),
                         core_str_or_none(end.trace));
}
