/* SPDX-License-Identifier: MIT
 *
 * The native methods of Job, and their locking.
 */
#ifndef JOBQUEUE_PYTHON_JOB_METHODS_H
#define JOBQUEUE_PYTHON_JOB_METHODS_H

#include "job.h"

/* Takes the job's lock if `lock` is set, then checks that the job has not ended. On failure it
 * raises and returns false, without the lock. */
static inline bool core_job_begin_call(core_job *self, bool lock)
{
    if (lock && !core_lock_acquire(self->lock)) {
        return false;
    }
    if (core_job_check_not_ended(self)) { /* it may have ended while we waited for the lock */
        return true;
    }
    if (lock) {
        core_lock_release(self->lock);
    }
    return false;
}

/* Runs `result = call` without the GIL, and under the job's lock if `take_lock` is true. If the job
 * has ended, it raises instead and leaves `result` unchanged. */
#define JOB_CALL(job, take_lock, result, call)   \
    do {                                         \
        const bool locked_ = (take_lock);        \
        if (core_job_begin_call(job, locked_)) { \
            WITHOUT_GIL(result = (call));        \
            if (locked_) {                       \
                core_lock_release((job)->lock);  \
            }                                    \
        }                                        \
    } while (0)

#define CALL_LOCKED(job, result, call) JOB_CALL(job, true, result, call)

/* For calls such as progress(). In a worker's child process they use no connection, and so need no
 * lock. Elsewhere, as after Queue.reserve(), they use the Queue's connection (`needs_lock`). */
#define CALL_LOCKED_UNLESS_CHILD(job, result, call) JOB_CALL(job, (job)->needs_lock, result, call)

/* Raises and returns false if the job has ended, is the read-only job of an event, or came from
 * Queue.reserve() and has been settled. */
static inline bool core_job_require_active(core_job *self, const char *method)
{
    if (core_job_check_not_ended(self) && self->kind == CORE_JOB_EVENT) {
        PyErr_Format(PyExc_RuntimeError, "%s(): the job of an event is read-only", method);
    } else if (self->kind == CORE_JOB_RESERVED && self->has_outcome) {
        PyErr_Format(PyExc_RuntimeError, "%s(): the job has ended", method);
    }
    return !PyErr_Occurred();
}

/* outcome.c */
PyObject *core_job_set_result(core_job *self, PyObject *args);
PyObject *core_job_set_outcome(core_job *self, PyObject *args);
PyObject *core_job_set_error(core_job *self, PyObject *args);
PyObject *core_job_fail(core_job *self, PyObject *undo);
PyObject *core_job_decide(core_job *self, PyObject *description);
PyObject *core_job_apply_rollback(core_job *self, PyObject *unused);
PyObject *core_job_apply_cleanup_failure(core_job *self, PyObject *unused);
PyObject *core_job_done_statement(core_job *self, PyObject *args);

/* steps.c */
PyObject *core_job_step_begin(core_job *self, PyObject *args);
PyObject *core_job_step_checkpoint(core_job *self, PyObject *args);
PyObject *core_job_is_preview_due(core_job *self, PyObject *unused);
PyObject *core_job_step_preview(core_job *self, PyObject *args);
PyObject *core_job_step_done(core_job *self, PyObject *args);
PyObject *core_job_step_done_without_result(core_job *self, PyObject *args);
PyObject *core_job_step_failed(core_job *self, PyObject *args);
PyObject *core_job_steps_caught(core_job *self, PyObject *handles);
PyObject *core_job_sleep(core_job *self, PyObject *args);
PyObject *core_job_call(core_job *self, PyObject *args);
PyObject *core_job_wait_for(core_job *self, PyObject *args);
PyObject *core_job_reject_wait(core_job *self, PyObject *args);
PyObject *core_job_is_suspended(core_job *self, PyObject *unused);
PyObject *core_job_commit(core_job *self, PyObject *unused);
PyObject *core_job_is_undoing(core_job *self, PyObject *unused);
PyObject *core_job_check_undos(core_job *self, PyObject *unused);

#endif
