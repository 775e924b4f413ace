/* SPDX-License-Identifier: MIT
 *
 * Takes over the terminal for a full-screen view such as "stats --watch", and reads its keys.
 */
#ifndef JOBQ_CONSOLE_SCREEN_H
#define JOBQ_CONSOLE_SCREEN_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <termios.h>

enum { JOBQ__SCREEN_MAX_KEYS = 64 };

typedef struct {
    struct termios saved_mode;
    sigset_t signals, saved_mask;
    int signal_fd;
} jobq__screen;

/* Returns false if the terminal cannot be set up. Call jobq__screen_close in either case. */
bool jobq__screen_open(jobq__screen *screen);
void jobq__screen_close(const jobq__screen *screen);

/* Waits for keys, and returns their number, which is 0 after the timeout or a resize. The up and
 * down arrows are returned as 'k' and 'j'. Returns -1 if the program should end, after a signal
 * such as SIGTERM or because the terminal was closed. */
int jobq__screen_wait(jobq__screen *screen, int64_t timeout_ms,
                      char keys_out[JOBQ__SCREEN_MAX_KEYS]);

#endif
