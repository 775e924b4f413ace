/* SPDX-License-Identifier: MIT
 *
 * The native methods of Job for undos.
 */
#include "classes/step_call.h"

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
