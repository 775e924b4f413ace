/* SPDX-License-Identifier: MIT */
#include "util/shell.h"

#include <stdbool.h>
#include <string.h>

/* Shells expand "~" and "=" only at the start of a word. */
static bool is_literal(const char *text)
{
    static const char safe[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,:/@%=~";

    return *text && *text != '~' && *text != '=' && text[strspn(text, safe)] == '\0';
}

const char *jobq__shell_quote(const char *text, char out[JOBQ__SHELL_WORD_SIZE])
{
    static const char escaped_quote[] = "'\\''";
    const char *const limit = out + JOBQ__SHELL_WORD_SIZE - sizeof(escaped_quote) - 1;
    char *at = out;

    if (is_literal(text))
        return text;
    *at++ = '\'';
    for (; *text && at < limit; text++) {
        if (*text == '\'')
            at = stpcpy(at, escaped_quote);
        else
            *at++ = *text;
    }
    if (!*text)
        *at++ = '\'';
    *at = '\0';
    return out;
}
