/* SPDX-License-Identifier: MIT
 *
 * Queue.workers(), which lists the live workers, and Queue.doctor(), which runs health checks and
 * returns one finding per check. Its optional audit verifies that every job is in exactly one
 * state.
 */
#include "classes/queue.h"
#include "codec/codec.h"

PyObject *core_queue_workers(core_queue *self, PyObject *Py_UNUSED(args))
{
    jobq_workers *workers = NULL;
    int rc = 0;
    CORE_CALL(self, rc, jobq_queue_workers(self->queue, &workers));
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < jobq_workers_count(workers); i++) {
        core_record record;
        jobq_workers_fields(workers, i, core_record_begin(&record, self->state));
        core_list_add(&list, record.dict);
    }
    jobq_workers_free(workers);
    return list;
}

typedef struct {
    core_state *state;
    PyObject *list; /* NULL after a failure */
} finding_list;

/* Called without the GIL. */
static void add_finding(void *user_data, const jobq_finding *finding)
{
    finding_list *findings = user_data;
    PyGILState_STATE gil = PyGILState_Ensure();
    if (findings->list) {
        core_record record;
        jobq_finding_fields(finding, core_record_begin(&record, findings->state));
        core_list_add(&findings->list, record.dict);
    }
    PyGILState_Release(gil);
}

/* An unusable store is reported as a finding. An audit that cannot finish raises. */
PyObject *core_queue_doctor(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"audit", NULL};
    core_bool_arg audit = {"audit", false};
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&:doctor", keys, core_bool_arg_read,
                                     &audit)) {
        return NULL;
    }
    finding_list findings = {self->state, PyList_New(0)};
    int64_t rc = 0;
    CORE_CALL(self, rc, jobq_queue_doctor(self->queue, add_finding, &findings));
    if (rc < 0 && findings.list && PyList_Size(findings.list) > 0) {
        rc = 0;
    } else if (rc >= 0 && audit.value && !PyErr_Occurred()) {
        CORE_CALL(self, rc, jobq_queue_audit(self->queue, add_finding, NULL, &findings));
    }
    if (!core_check(self->state, rc)) {
        Py_CLEAR(findings.list);
    }
    return findings.list;
}
