/* SPDX-License-Identifier: MIT
 *
 * Calls one of the library's step functions for a method of Job.
 */
#ifndef JOBQUEUE_PYTHON_STEP_CALL_H
#define JOBQUEUE_PYTHON_STEP_CALL_H

#include "classes/steps.h"

bool core_job_lock(core_job *self);

PyObject *core_step_make_tuple(core_job *self, const jobq_step *step);

/* Returns a value that points into `bytes`, which holds MessagePack. */
static inline jobq_step_value core_step_borrow_value(PyObject *bytes)
{
    return (jobq_step_value){PyBytes_AsString(bytes), (size_t)PyBytes_Size(bytes),
                             JOBQ_FORMAT_MSGPACK};
}

/* Runs `call`, a library call that fills `step`, with the job locked. Sets `result` to the step's
 * tuple, or leaves it NULL after raising. The Job's counters are copied again, because storing a
 * step resets some of them. */
#define STEP_CALL(job, step, result, call)                   \
    do {                                                     \
        int rc_;                                             \
        if (core_job_lock(job)) {                            \
            WITHOUT_GIL(rc_ = (call));                       \
            if (core_check((job)->state, rc_)) {             \
                result = core_step_make_tuple(job, &(step)); \
            }                                                \
            core_job_copy_numbers(job);                      \
            core_lock_release((job)->lock);                  \
        }                                                    \
    } while (0)

#endif
