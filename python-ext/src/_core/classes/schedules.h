/* SPDX-License-Identifier: MIT
 *
 * The functions for schedules in the method tables of Queue, Worker and the module.
 */
#ifndef JOBQUEUE_PYTHON_SCHEDULES_H
#define JOBQUEUE_PYTHON_SCHEDULES_H

#include "classes/worker.h"

PyObject *core_queue_schedule(core_queue *self, PyObject *args);
PyObject *core_worker_schedule(core_worker *self, PyObject *args);
PyObject *core_worker_store_schedules(core_worker *self, PyObject *unused);
PyObject *core_preview_schedule(PyObject *module, PyObject *args);

#endif
