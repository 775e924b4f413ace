/* SPDX-License-Identifier: MIT
 *
 * Terminal detection, colours and the progress bar.
 */
#ifndef JOBQ_CONSOLE_FORMAT_TERMINAL_H
#define JOBQ_CONSOLE_FORMAT_TERMINAL_H

#include <jobqueue/common.h>

typedef struct {
    bool tty_out, tty_err;     /* whether stdout and stderr are terminals */
    bool color_out, color_err; /* whether colour is enabled on each */
    int width, height;         /* columns and rows of stdout, or 0 if unknown */
} jobq__terminal;

typedef enum { JOBQ__STYLE_BOLD, JOBQ__STYLE_RED, JOBQ__STYLE_OFF } jobq__style;

void jobq__terminal_detect(jobq__terminal *t, bool no_color);
/* Returns the ANSI escape sequence, or "" if `color` is false. */
const char *jobq__terminal_style(bool color, jobq__style style);

/* A progress bar on stderr. It is only drawn if `enabled` is set. */
typedef struct {
    bool enabled;
    const char *label;
    int64_t total; /* 0 = unknown */
    int64_t drawn_ms;
    bool drawn;
} jobq__progress;

/* Redraws a jobq__progress. Has the signature of the library's progress callbacks and returns 0. */
int jobq__progress_show(void *progress, int64_t done);
void jobq__progress_end(jobq__progress *p);

#endif
