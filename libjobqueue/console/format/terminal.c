/* SPDX-License-Identifier: MIT */
#include "console/format/terminal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "util/clock.h"

#define CLEAR_LINE "\r\033[K"

/* A non-empty NO_COLOR disables colour; see https://no-color.org. */
static bool color_is_enabled(void)
{
    const char *no_color = getenv("NO_COLOR"), *term = getenv("TERM");

    return !(no_color && *no_color) && term && *term && strcmp(term, "dumb") != 0;
}

void jobq__terminal_detect(jobq__terminal *t, bool no_color)
{
    bool color = !no_color && color_is_enabled();
    struct winsize size = {0};

    t->tty_out = isatty(STDOUT_FILENO) == 1;
    t->tty_err = isatty(STDERR_FILENO) == 1;
    t->color_out = t->tty_out && color;
    t->color_err = t->tty_err && color;
    ioctl(STDOUT_FILENO, TIOCGWINSZ, &size); /* fails unless it is a terminal */
    t->width = size.ws_col;
    t->height = size.ws_row;
}

const char *jobq__terminal_style(bool color, jobq__style style)
{
    static const char *const sequences[] = {[JOBQ__STYLE_BOLD] = "\033[1m",
                                            [JOBQ__STYLE_RED] = "\033[31m",
                                            [JOBQ__STYLE_OFF] = "\033[0m"};

    return color ? sequences[style] : "";
}

int jobq__progress_show(void *progress, int64_t done)
{
    enum { BAR_WIDTH = 30, REDRAW_MS = 100 };
    jobq__progress *p = progress;
    int64_t now = jobq__clock_mono_ms();
    char bar[BAR_WIDTH + 1];
    int filled;

    if (!p->enabled || (p->drawn && now - p->drawn_ms < REDRAW_MS))
        return 0;
    p->drawn = true;
    p->drawn_ms = now;
    if (p->total <= 0) {
        fprintf(stderr, CLEAR_LINE "%s %lld", p->label, (long long)done);
    } else {
        filled = done >= p->total ? BAR_WIDTH : (int)(done * BAR_WIDTH / p->total);
        memset(bar, '.', BAR_WIDTH);
        memset(bar, '#', (size_t)filled);
        bar[BAR_WIDTH] = '\0';
        fprintf(stderr, CLEAR_LINE "%s [%s] %lld of %lld", p->label, bar, (long long)done,
                (long long)p->total);
    }
    fflush(stderr);
    return 0;
}

void jobq__progress_end(jobq__progress *p)
{
    if (p->drawn)
        fputs(CLEAR_LINE, stderr);
    p->drawn = false;
}
