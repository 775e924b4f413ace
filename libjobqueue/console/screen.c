/* SPDX-License-Identifier: MIT
 *
 * Signals that would end the program are blocked and polled instead, so that the terminal is always
 * restored.
 */
#include "console/screen.h"

#include <errno.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "util/os/platform.h"

/* Disables line buffering and echo. Ctrl-C is read as a key, so that the terminal is always
 * restored on exit. */
static bool enter_raw_mode(struct termios *saved)
{
    struct termios raw;

    if (tcgetattr(STDIN_FILENO, saved) != 0)
        return false;
    raw = *saved;
    raw.c_lflag &= (tcflag_t) ~(ICANON | ECHO | ISIG);
    raw.c_cc[VMIN] = 0;
    raw.c_cc[VTIME] = 0;
    fputs("\033[?1049h\033[?25l", stdout); /* alternate screen, hide cursor */
    return tcsetattr(STDIN_FILENO, TCSADRAIN, &raw) == 0;
}

static void restore_terminal(const struct termios *saved)
{
    fputs("\033[?25h\033[?1049l", stdout);
    fflush(stdout);
    tcsetattr(STDIN_FILENO, TCSADRAIN, saved);
}

/* Blocks the signals that the view handles, and returns a descriptor that is readable when one is
 * pending, or -1. *set receives those signals, and *saved the previous mask. */
static int block_signals_and_open_fd(sigset_t *set, sigset_t *saved)
{
    static const int handled[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGWINCH};

    sigemptyset(set);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(handled); i++)
        sigaddset(set, handled[i]);
    pthread_sigmask(SIG_BLOCK, set, saved);
    return jobq__os_signal_fd(set);
}

bool jobq__screen_open(jobq__screen *screen)
{
    screen->signal_fd = block_signals_and_open_fd(&screen->signals, &screen->saved_mask);
    return enter_raw_mode(&screen->saved_mode);
}

void jobq__screen_close(const jobq__screen *screen)
{
    restore_terminal(&screen->saved_mode);
    if (screen->signal_fd >= 0)
        close(screen->signal_fd);
    pthread_sigmask(SIG_SETMASK, &screen->saved_mask, NULL);
}

/* Up and down arrive as ESC [ A and ESC [ B (or with O in place of the bracket), and act like k and
 * j. Any other last byte becomes a space. */
static char arrow_to_key(char last_byte)
{
    if (last_byte == 'A')
        return 'k';
    return last_byte == 'B' ? 'j' : ' ';
}

static int read_keys(char keys_out[JOBQ__SCREEN_MAX_KEYS])
{
    char bytes[JOBQ__SCREEN_MAX_KEYS];
    const ssize_t n = read(STDIN_FILENO, bytes, sizeof(bytes));
    int count = 0;

    for (ssize_t i = 0; i < n; i++) {
        if (bytes[i] == '\033' && i + 2 < n && (bytes[i + 1] == '[' || bytes[i + 1] == 'O')) {
            i += 2;
            keys_out[count++] = arrow_to_key(bytes[i]);
        } else {
            keys_out[count++] = bytes[i];
        }
    }
    return count;
}

int jobq__screen_wait(jobq__screen *screen, int64_t timeout_ms,
                      char keys_out[JOBQ__SCREEN_MAX_KEYS])
{
    struct pollfd fds[] = {{screen->signal_fd, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    bool stop = false;
    int received, count = 0;

    if (poll(fds, 2, (int)timeout_ms) < 0 && errno != EINTR)
        stop = true;
    while ((received = jobq__os_signal_wait(&screen->signals, 0)) > 0)
        stop = stop || received != SIGWINCH; /* a resize only redraws */
    if (fds[1].revents & POLLIN)
        count = read_keys(keys_out);
    else if (fds[1].revents) /* the terminal was closed */
        stop = true;
    return stop ? -1 : count;
}
