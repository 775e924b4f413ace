/* SPDX-License-Identifier: MIT
 *
 * Queue.jobs and dead, which list, and retry, forget and flush, which mend dead jobs (rule F4).
 */
#include "core.h"

/* ---- lists ----------------------------------------------------------------------------------- */

/* One list of the store, to be read page by page. */
typedef struct {
    core_queue *queue;
    const char *name; /* NULL: dead jobs by filter */
    size_t name_n;
    jobq_state state;
    jobq_filter filter;
} source;

/* NULL: raised. */
static jobq_list *fetch(const source *s, size_t limit, const char *after)
{
    jobq_list *list = NULL;
    jobq_queue *handle = s->queue->queue;
    int rc = 0;
    if (s->name) {
        CORE_CALL(s->queue, rc,
                  jobq_queue_jobs(handle, s->name, s->name_n, s->state, limit, after, &list));
    } else {
        CORE_CALL(s->queue, rc, jobq_queue_dead(handle, &s->filter, limit, after, &list));
    }
    if (!PyErr_Occurred() && rc < 0) {
        core_raise_last(s->queue->state);
    }
    return PyErr_Occurred() ? NULL : list;
}

static PyObject *make_page(const source *s, size_t limit, const char *cursor)
{
    jobq_list *list = fetch(s, limit, cursor);
    PyObject *page = list ? PyList_New(0) : NULL;
    for (size_t i = 0; page && i < jobq_list_count(list); i++) {
        PyObject *info = core_info_make(s->queue->state, jobq_list_get(list, i));
        if (!info || PyList_Append(page, info) < 0) {
            Py_CLEAR(page);
        }
        Py_XDECREF(info);
    }
    jobq_list_free(list);
    return page;
}

PyObject *core_queue_jobs(core_queue *self, PyObject *args, PyObject *named)
{
    static char *keys[] = {"queue", "state", "limit", "after", NULL};
    core_word queue = {.name = "queue"}, state = {.name = "state"};
    core_word after = {.name = "after", .optional = true};
    core_whole limit = {"limit", 50};
    source s = {.queue = self};
    if (!core_queue_is_made(self) ||
        !PyArg_ParseTupleAndKeywords(args, named, "O&O&|O&O&:jobs", keys, core_word_read, &queue,
                                     core_word_read, &state, core_whole_read, &limit,
                                     core_word_read, &after)) {
        return NULL;
    }
    s.name = queue.p;
    s.name_n = queue.n;
    if (jobq_state_parse(state.p, &s.state) < 0) {
        return core_raise_last(self->state);
    }
    return make_page(&s, (size_t)limit.is, after.p);
}

/* ---- filters --------------------------------------------------------------------------------- */

static bool read_age(PyObject *older_than, jobq_filter *filter)
{
    filter->size = sizeof(*filter);
    return older_than == Py_None || core_seconds(older_than, "older_than", &filter->older_than_ms);
}

typedef struct {
    core_word queue, name, reason;
} filter_words;

#define FILTER_WORDS                                                             \
    {                                                                            \
        {.name = "queue", .optional = true}, {.name = "name", .optional = true}, \
            {.name = "reason", .optional = true},                                \
    }

static void take_words(const filter_words *words, jobq_filter *filter)
{
    filter->queue = words->queue.p;
    filter->name = words->name.p;
    filter->reason = words->reason.p;
}

static bool read_filter(const filter_words *words, PyObject *older_than, jobq_filter *filter)
{
    take_words(words, filter);
    return read_age(older_than, filter);
}

PyObject *core_queue_dead(core_queue *self, PyObject *args, PyObject *named)
{
    static char *keys[] = {"queue", "name", "reason", "older_than", "limit", "after", NULL};
    filter_words words = FILTER_WORDS;
    core_word after = {.name = "after", .optional = true};
    PyObject *older_than = Py_None;
    core_whole limit = {"limit", 50};
    source s = {.queue = self};
    if (!core_queue_is_made(self) ||
        !PyArg_ParseTupleAndKeywords(args, named, "|O&O&O&OO&O&:dead", keys, core_word_read,
                                     &words.queue, core_word_read, &words.name, core_word_read,
                                     &words.reason, &older_than, core_whole_read, &limit,
                                     core_word_read, &after) ||
        !read_filter(&words, older_than, &s.filter)) {
        return NULL;
    }
    return make_page(&s, (size_t)limit.is, after.p);
}

/* ---- retry, forget --------------------------------------------------------------------------- */

typedef struct {
    core_queue *queue;
    int what;
    jobq_filter filter;
    PyObject *older_than;
    core_names ids;
    int *results;
    core_flag all, dry_run;
    bool by_ids, flush; /* flush: without ids and filter it is all */
} mend;

/* Those that were not done. */
static PyObject *left_over(const mend *m)
{
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < m->ids.count; i++) {
        if (m->results[i] < 0 &&
            PyList_Append(list, PyList_GetItem(m->ids.list, (Py_ssize_t)i)) < 0) {
            Py_CLEAR(list);
        }
    }
    return list;
}

/* The known ones are done by now; the others are named. */
static void raise_left_over(const mend *m)
{
    int64_t why = 0;
    CORE_CALL(m->queue, why,
              jobq_queue_left_over(m->queue->queue, m->ids.names, m->ids.count, m->results));
    if (PyErr_Occurred() || why == 0) {
        return;
    }
    if (why == JOBQ_EEXISTS) {
        core_raise_last(m->queue->state);
        return;
    }
    PyObject *message = PyUnicode_FromString(jobq_error_message(jobq_error_last()));
    PyObject *list = message ? left_over(m) : NULL;
    if (list) {
        core_raise_not_found(m->queue->state, list, message);
    }
    Py_XDECREF(list);
    Py_XDECREF(message);
}

static PyObject *mend_ids(mend *m)
{
    int64_t done = 0;
    m->results = PyMem_Calloc(m->ids.count, sizeof(*m->results));
    if (!m->results) {
        return PyErr_NoMemory();
    }
    CORE_CALL(m->queue, done,
              jobq_queue_mend_ids(m->queue->queue, m->what, m->ids.names, m->ids.count,
                                  m->dry_run.is, m->results));
    if (!PyErr_Occurred() && done < 0) {
        core_raise_last(m->queue->state);
    } else if (!PyErr_Occurred()) {
        raise_left_over(m);
    }
    PyMem_Free(m->results);
    return PyErr_Occurred() ? NULL : PyLong_FromLongLong(done);
}

static bool has_filter(const mend *m)
{
    return m->filter.queue || m->filter.name || m->filter.reason || m->older_than != Py_None;
}

static PyObject *mend_filtered(mend *m)
{
    int64_t done = 0;
    if (!read_age(m->older_than, &m->filter)) {
        return NULL;
    }
    CORE_CALL(
        m->queue, done,
        jobq_queue_mend(m->queue->queue, m->what, &m->filter, m->dry_run.is, NULL, NULL, NULL));
    if (!PyErr_Occurred() && done < 0) {
        core_raise_last(m->queue->state);
    }
    return PyErr_Occurred() ? NULL : PyLong_FromLongLong(done);
}

/* One id, or any iterable of them. None: by a filter. */
static bool read_ids(mend *m, PyObject *ids)
{
    PyObject *list = NULL;
    m->by_ids = ids && ids != Py_None;
    if (!m->by_ids) {
        return true;
    }
    if (PyUnicode_Check(ids)) {
        list = PyList_New(0);
        if (!list || PyList_Append(list, ids) < 0) {
            Py_XDECREF(list);
            return false;
        }
        ids = list;
    }
    const bool done = core_names_read(&m->ids, ids, "ids");
    Py_XDECREF(list);
    return done;
}

static PyObject *mend_any(mend *m, PyObject *args, PyObject *named)
{
    static char *keys[] = {"ids", "queue", "name", "reason", "older_than", "all", "dry_run", NULL};
    filter_words words = FILTER_WORDS;
    PyObject *ids = NULL, *done = NULL;
    m->older_than = Py_None;
    m->all.name = "all";
    m->dry_run.name = "dry_run";
    if (!core_queue_is_made(m->queue) ||
        !PyArg_ParseTupleAndKeywords(args, named, "|O$O&O&O&OO&O&", keys, &ids, core_word_read,
                                     &words.queue, core_word_read, &words.name, core_word_read,
                                     &words.reason, &m->older_than, core_flag_read, &m->all,
                                     core_flag_read, &m->dry_run) ||
        !read_ids(m, ids)) {
        return NULL;
    }
    take_words(&words, &m->filter);
    const bool filtered = m->all.is || has_filter(m) || (m->flush && !m->by_ids);
    if (jobq_selection_check(m->by_ids, m->ids.count, filtered) < 0) {
        core_raise_last(m->queue->state);
    } else {
        done = m->by_ids ? mend_ids(m) : mend_filtered(m);
    }
    core_names_free(&m->ids);
    return done;
}

PyObject *core_queue_retry(core_queue *self, PyObject *args, PyObject *named)
{
    mend m = {.queue = self, .what = JOBQ_DEAD_RETRY};
    return mend_any(&m, args, named);
}

PyObject *core_queue_forget(core_queue *self, PyObject *args, PyObject *named)
{
    mend m = {.queue = self, .what = JOBQ_DEAD_FORGET};
    return mend_any(&m, args, named);
}

PyObject *core_queue_flush(core_queue *self, PyObject *args, PyObject *named)
{
    mend m = {.queue = self, .what = JOBQ_DEAD_FORGET, .flush = true};
    return mend_any(&m, args, named);
}
