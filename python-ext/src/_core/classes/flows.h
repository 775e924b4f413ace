/* SPDX-License-Identifier: MIT
 *
 * Flows (chains, batches and graphs of jobs) for Queue and Job. A flow's jobs are its members.
 */
#ifndef JOBQUEUE_PYTHON_FLOWS_H
#define JOBQUEUE_PYTHON_FLOWS_H

#include "classes/queue.h"

/* Fills a message from a name, a task without arguments, or an item like those of push_many(). */
bool core_member_fill(core_state *state, jobq_message *message, PyObject *item);
/* Reads a str, an int or None, which gives NULL. Returns a new reference that owns the string. */
PyObject *core_member_key(PyObject *key, const char **string_out);
PyObject *core_flow_info_make(core_state *state, const jobq_flow_status *status);
/* Decodes the result, or raises the library's error if `rc` is negative. */
PyObject *core_flow_result_make(core_state *state, int rc, const jobq_flow_result *result);

PyObject *core_queue_store_flow(core_queue *self, PyObject *args);
PyObject *core_queue_find_flow(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_flows(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_flow_members(core_queue *self, PyObject *args, PyObject *kwargs);
PyObject *core_queue_flow_result(core_queue *self, PyObject *args, PyObject *kwargs);

#endif
