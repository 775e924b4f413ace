/* SPDX-License-Identifier: MIT
 *
 * Loads libevent when the server starts, and fills jobq__ev with its functions. Producers and
 * workers therefore do not need it. It is never unloaded, because the host program may use it too.
 */
#include "server/libevent.h"

#include <jobqueue/sys/array.h>

#if JOBQ__HAVE_LIBEVENT

#include <dlfcn.h>
#include <limits.h>
#include <string.h>

#include "util/bundled.h"

jobq__libevent jobq__ev;

static const char *const file_names[] = {
#ifdef __APPLE__
    "@loader_path/_libevent/libevent-2.1.7.dylib", /* in the self-contained wheel */
    "libevent-2.1.7.dylib",
    "/opt/homebrew/lib/libevent-2.1.7.dylib", /* the loader does not search Homebrew's prefixes */
    "/usr/local/lib/libevent-2.1.7.dylib",
#else
    "libevent-2.1.so.6", /* before libevent 2.1.11 */
    "libevent-2.1.so.7",
#endif
};

#define FUNCTION_ROW(name) {#name, offsetof(jobq__libevent, name)},
static const struct {
    const char *name;
    size_t offset;
} functions[] = {JOBQ__LIBEVENT_FUNCTIONS(FUNCTION_ROW)};

int jobq__libevent_load(const jobq__server *server)
{
    char bundled[PATH_MAX];
    void *library = NULL;

    /* A self-contained package brings its own copy, which is preferred to the system's. */
    if (jobq__bundled_path("_libevent/libevent-2.1.so.7", bundled, sizeof(bundled)))
        library = dlopen(bundled, RTLD_NOW | RTLD_LOCAL);
    for (size_t i = 0; !library && i < JOBQ_ARRAY_LENGTH(file_names); i++)
        library = dlopen(file_names[i], RTLD_NOW | RTLD_LOCAL);
    if (!library)
        return jobq__server_fail(
            server, JOBQ_EUNSUPPORTED,
            "the server needs libevent 2.1 (Debian: apt-get install libevent-2.1-7): %s",
            dlerror());
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(functions); i++) {
        void *function = dlsym(library, functions[i].name);

        if (!function)
            return jobq__server_fail(server, JOBQ_EUNSUPPORTED,
                                     "the installed libevent has no function %s; install "
                                     "libevent 2.1.8 or a later 2.1 release",
                                     functions[i].name);
        memcpy((char *)&jobq__ev + functions[i].offset, (const void *)&function, sizeof(function));
    }
    return 0;
}

#else

int jobq__libevent_load(const jobq__server *server)
{
    return jobq__server_fail(server, JOBQ_EUNSUPPORTED,
                             "this build has no server, because libevent's headers were missing; "
                             "install them (Debian: apt-get install libevent-dev) and build again");
}

#endif
