/* SPDX-License-Identifier: MIT
 *
 * Records where a job was when its process is about to be killed or has crashed.
 *
 * The library calls core_trace_write() in a signal handler, where Python's API must not be used.
 * Only the standard module faulthandler can read the stack there. enable_traces() has registered it
 * for a spare signal, with a pipe as its output. This file raises that signal, reads the pipe, and
 * rewrites the dump as an ordinary traceback.
 */
#include "worker.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

static int dump_signal, dump_fd = -1;

/* set_trace_source(signal, fd): after that signal, faulthandler's output can be read from fd. */
PyObject *core_worker_set_trace_source(core_worker *Py_UNUSED(self), PyObject *args)
{
    return PyArg_ParseTuple(args, "ii", &dump_signal, &dump_fd) ? Py_NewRef(Py_None) : NULL;
}

/* Appends a frame. The last one, which is the innermost, remains as the trace's location. */
static void append_frame(jobq_trace *out, const char *file, const char *line, const char *function)
{
    const size_t n = strlen(out->text);
    snprintf(out->text + n, sizeof(out->text) - n, "  File \"%s\", line %s, in %s\n", file, line,
             function);
    snprintf(out->location, sizeof(out->location), "%s:%s", file, line);
    snprintf(out->function, sizeof(out->function), "%s", function);
}

void core_trace_write(jobq_trace *out)
{
    /* The dump is smaller than the output, because rewriting adds a comma to each of faulthandler's
     * up to 100 frames. It is read only once in a process, so its initial zeros terminate it. */
    static char dump[sizeof(out->text) - 256];
    char file[512], line[16], function[sizeof(out->function)];
    sigset_t signals;
    if (dump_fd < 0) {
        return;
    }

    sigemptyset(&signals);
    sigaddset(&signals, dump_signal);
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    raise(dump_signal);
    if (read(dump_fd, dump, sizeof(dump) - 1) <= 0) {
        return;
    }

    snprintf(out->text, sizeof(out->text), "Traceback (most recent call last):\n");
    /* faulthandler lists the innermost frame first, so its lines are taken from the end. */
    for (char *frame = strrchr(dump, '\n'); frame; frame = strrchr(dump, '\n')) {
        const int fields =
            sscanf(frame, " File \"%511[^\"]\", line %15[0-9] in %255s", file, line, function);
        if (fields == 3) {
            append_frame(out, file, line, function);
        }
        *frame = '\0';
    }
}
