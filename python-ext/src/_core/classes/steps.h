/* SPDX-License-Identifier: MIT
 *
 * Declares the methods for durable steps: parts of a handler whose outcomes are stored, so that a
 * retry does not repeat them. The definitions in steps.c, step_waits.c and step_undo.c give the
 * Python signature of each.
 */
#ifndef JOBQUEUE_PYTHON_STEPS_H
#define JOBQUEUE_PYTHON_STEPS_H

#include "classes/job.h"

/* ---- steps that run a function --------------------------------------------------------------- */

/* Begins a step, or returns its stored outcome. If the step has to run, jobqueue/steps.py calls its
 * function and reports back with the next four methods. */
PyObject *core_job_step_begin(core_job *self, PyObject *args);
/* Stores the position from which a later run continues an unfinished step. */
PyObject *core_job_step_checkpoint(core_job *self, PyObject *args);
/* These store how the function has ended: with a result, with one that cannot be stored, or with an
 * exception. */
PyObject *core_job_step_done(core_job *self, PyObject *args);
PyObject *core_job_step_done_without_result(core_job *self, PyObject *args);
PyObject *core_job_step_failed(core_job *self, PyObject *args);
/* For a handler that runs steps concurrently: reports which of their failures it has caught. If the
 * failed job is retried, only the steps with uncaught failures run again. */
PyObject *core_job_steps_caught(core_job *self, PyObject *handles);

/* ---- steps that wait ------------------------------------------------------------------------- */

/* These steps suspend the job: the handler ends, and runs again when the wait is over. */

PyObject *core_job_sleep(core_job *self, PyObject *args);
/* Pushes child jobs and waits for them. */
PyObject *core_job_call(core_job *self, PyObject *args);
/* Waits for a signal, a named value that is sent to the job from outside. */
PyObject *core_job_wait_for(core_job *self, PyObject *args);
/* Sends such a signal. */
PyObject *core_queue_signal(core_queue *self, PyObject *args);
/* Raises the error for a handler that begins two waiting steps at the same time. */
PyObject *core_job_reject_wait(core_job *self, PyObject *args);
PyObject *core_job_is_suspended(core_job *self, PyObject *unused);

/* ---- undoing steps --------------------------------------------------------------------------- */

/* A step can have an undo, a function that reverses it, such as the refund of a charge. */

/* Makes the steps so far final, so that they are never undone. */
PyObject *core_job_commit(core_job *self, PyObject *unused);
PyObject *core_job_is_undoing(core_job *self, PyObject *unused);
/* After the handler has ended: returns why the job must now fail (for example, its last undo has
 * run), or None. */
PyObject *core_job_check_undos(core_job *self, PyObject *unused);

#endif
