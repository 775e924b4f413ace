/* SPDX-License-Identifier: MIT
 *
 * The native methods for steps, which their definitions describe.
 */
#ifndef JOBQUEUE_PYTHON_STEPS_H
#define JOBQUEUE_PYTHON_STEPS_H

#include "classes/job.h"

PyObject *core_job_step_begin(core_job *self, PyObject *args);
PyObject *core_job_step_checkpoint(core_job *self, PyObject *args);
PyObject *core_job_step_done(core_job *self, PyObject *args);
PyObject *core_job_step_done_without_result(core_job *self, PyObject *args);
PyObject *core_job_step_failed(core_job *self, PyObject *args);
PyObject *core_job_steps_caught(core_job *self, PyObject *handles);

PyObject *core_job_sleep(core_job *self, PyObject *args);
PyObject *core_job_call(core_job *self, PyObject *args);
PyObject *core_job_wait_for(core_job *self, PyObject *args);
PyObject *core_queue_signal(core_queue *self, PyObject *args);
PyObject *core_job_reject_wait(core_job *self, PyObject *args);
PyObject *core_job_is_suspended(core_job *self, PyObject *unused);

PyObject *core_job_commit(core_job *self, PyObject *unused);
PyObject *core_job_is_undoing(core_job *self, PyObject *unused);
PyObject *core_job_check_undos(core_job *self, PyObject *unused);

#endif
