/* SPDX-License-Identifier: MIT
 *
 * Loads libevent. It is never unloaded, because the host program may use it too. The self-contained
 * wheel and PHP modules (JOBQ_BUNDLED_CLIENTS) are linked with their own copy.
 */
#include "server/http/libevent.h"

#include <jobqueue/sys/array.h>

#ifdef JOBQ_BUNDLED_CLIENTS

#define LINKED_FUNCTION(name) name,
jobq__libevent jobq__ev = {JOBQ__LIBEVENT_FUNCTIONS(LINKED_FUNCTION)};

int jobq__libevent_load(const jobq__server *server)
{
    (void)server;
    return 0;
}

#elif JOBQ__HAVE_LIBEVENT

#include <dlfcn.h>
#include <string.h>

jobq__libevent jobq__ev;

static const char *const file_names[] = {
#ifdef __APPLE__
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
    void *library = NULL;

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
