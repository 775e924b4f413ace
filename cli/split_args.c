/* SPDX-License-Identifier: MIT
 *
 * Splits a command line into arguments. Supports quoting, but no shell expansion or operators.
 */
#include <stdlib.h>
#include <string.h>

#include "exec.h"

static const char whitespace[] = " \t\r\n";

static bool is_escape(const char *p, char quote)
{
    return *p == '\\' && (quote == '\0' || (quote == '"' && (p[1] == '"' || p[1] == '\\')));
}

/* Copies the next argument to `out` and advances *input. `out` must be as large as the remaining
 * input. Returns an error message or NULL. */
static const char *parse_argument(const char **input, char *out)
{
    const char *p = *input;
    char quote = '\0'; /* the quotation mark that is open */

    for (; *p && (quote || !strchr(whitespace, *p)); p++) {
        if (is_escape(p, quote)) {
            p++;
            if (!*p)
                return "ends with a backslash";
            *out++ = *p;
        } else if (quote && *p == quote) {
            quote = '\0';
        } else if (!quote && (*p == '\'' || *p == '"')) {
            quote = *p;
        } else {
            *out++ = *p;
        }
    }
    *out = '\0';
    *input = p;
    return quote ? "has an unterminated quote" : NULL;
}

char **split_args(const char *command_line, const char **error_out)
{
    const size_t length = strlen(command_line);
    const size_t max_args = length / 2 + 2; /* one-letter arguments, and the final NULL */
    char **args = calloc(1, max_args * sizeof(*args) + length + 1); /* pointers, then strings */
    char *next = args ? (char *)(args + max_args) : NULL;

    *error_out = args ? NULL : "cannot be parsed: out of memory";
    for (size_t count = 0; !*error_out; count++) {
        command_line += strspn(command_line, whitespace);
        if (!*command_line)
            break;
        args[count] = next;
        *error_out = parse_argument(&command_line, next);
        next += strlen(next) + 1;
    }
    if (!*error_out && (!args[0] || !*args[0]))
        *error_out = "does not name a program";
    if (!*error_out)
        return args;
    free(args);
    return NULL;
}
