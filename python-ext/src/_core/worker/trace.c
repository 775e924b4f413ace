/* SPDX-License-Identifier: MIT
 *
 * Writes the stack trace of a child that is about to die. Only faulthandler can read the stack in a
 * signal handler, so it is registered for a spare signal and writes to a pipe.
 */
#include "classes/worker.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

static int dump_signal, dump_fd = -1;

/* set_trace_source(signal, fd): after that signal, faulthandler's output can be read from fd. */
PyObject *core_worker_set_trace_source(core_worker *Py_UNUSED(self), PyObject *args)
{
    return PyArg_ParseTuple(args, "ii", &dump_signal, &dump_fd) ? Py_NewRef(Py_None) : NULL;
}

static void append(jobq_trace *out, const char *file, const char *line, const char *function)
{
    const size_t n = strlen(out->text);
    snprintf(out->text + n, sizeof(out->text) - n, "  File \"%s\", line %s, in %s\n", file, line,
             function);
    snprintf(out->location, sizeof(out->location), "%s:%s", file, line);
    snprintf(out->function, sizeof(out->function), "%s", function);
}

/* faulthandler lists the innermost frame first, unlike a traceback. */
void core_trace_write(jobq_trace *out)
{
    static char dump[sizeof(out->text) - 256]; /* leaves room for a comma in each of 100 frames */
    char file[512], line[16], function[sizeof(out->function)];
    sigset_t one;
    if (dump_fd < 0) {
        return;
    }
    sigemptyset(&one);
    sigaddset(&one, dump_signal);
    pthread_sigmask(SIG_UNBLOCK, &one, NULL);
    raise(dump_signal);
    if (read(dump_fd, dump, sizeof(dump) - 1) <= 0) {
        return;
    }
    snprintf(out->text, sizeof(out->text), "Traceback (most recent call last):\n");
    for (char *frame; (frame = strrchr(dump, '\n')); *frame = '\0') {
        if (sscanf(frame, " File \"%511[^\"]\", line %15[0-9] in %255s", file, line, function) ==
            3) {
            append(out, file, line, function);
        }
    }
}
