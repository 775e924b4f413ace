/* SPDX-License-Identifier: MIT
 *
 * Starts the server's background threads.
 */
#ifndef JOBQ_SERVER_THREAD_H
#define JOBQ_SERVER_THREAD_H

#include <pthread.h>
#include <signal.h>

/* Like pthread_create. The thread blocks all signals, because the event loop and the host
 * interpreter handle them. */
static inline int jobq__server_start_thread(pthread_t *thread_out, void *(*run)(void *),
                                            void *argument)
{
    sigset_t all, previous;
    int error;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    error = pthread_create(thread_out, NULL, run, argument);
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    return error;
}

#endif
