/* SPDX-License-Identifier: MIT
 *
 * Passes the server's log lines to the program that started it.
 */
#include <stdarg.h>
#include <stdio.h>

#include "server/server.h"

void jobq__server_report(const jobq__server *server, jobq_server_event event, const char *fmt, ...)
{
    char text[8192];
    va_list args;

    if (!server->options.report)
        return;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    server->options.report(server->options.user_data, event, text);
}
