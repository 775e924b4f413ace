/* SPDX-License-Identifier: MIT
 *
 * The functions for schedules (periodic jobs) in the method tables of Queue, Worker and the module.
 * A `job` is (name, payload, {push option: value}), and `options` has the schedule's options.
 */
#ifndef JOBQUEUE_PYTHON_SCHEDULES_H
#define JOBQUEUE_PYTHON_SCHEDULES_H

#include "classes/worker.h"

/* Queue._schedule(name, job, options) -> whether anything changed */
PyObject *core_queue_schedule(core_queue *self, PyObject *args);
/* Worker.schedule(job, options) declares a schedule, and Worker.store_schedules() stores all. */
PyObject *core_worker_schedule(core_worker *self, PyObject *args);
PyObject *core_worker_store_schedules(core_worker *self, PyObject *unused);
/* preview_schedule(options, after, count) -> a list of datetimes */
PyObject *core_preview_schedule(PyObject *module, PyObject *args);

#endif
