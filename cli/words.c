/* SPDX-License-Identifier: MIT
 *
 * Splits a command line into words. Supports quoting, but no shell expansion or operators.
 */
#include <stdlib.h>
#include <string.h>

#include "exec.h"

static const char whitespace[] = " \t\r\n";

static bool is_escape(const char *p, char quote)
{
    return *p == '\\' && (quote == '\0' || (quote == '"' && (p[1] == '"' || p[1] == '\\')));
}

/* Copies the next word to `out` and advances *text. `out` must be as large as the remaining text.
 * Returns an error message or NULL. */
static const char *parse_word(const char **text, char *out)
{
    const char *p = *text;
    char quote = '\0';

    for (; *p && (quote || !strchr(whitespace, *p)); p++) {
        if (is_escape(p, quote)) {
            if (!*++p)
                return "ends with a backslash";
            *out++ = *p;
        } else if (quote ? *p == quote : *p == '\'' || *p == '"') {
            quote = (char)(quote ? '\0' : *p);
        } else {
            *out++ = *p;
        }
    }
    *out = '\0';
    *text = p;
    return quote ? "has an unterminated quote" : NULL;
}

void words_free(char **words)
{
    for (size_t i = 0; words && words[i]; i++)
        free(words[i]);
    free(words);
}

char **words_split(const char *text, const char **problem_out)
{
    size_t max_words = strlen(text) / 2 + 2, count = 0;
    char **words = calloc(max_words, sizeof(*words));

    *problem_out = words ? NULL : "cannot be parsed:  out of memory";
    while (!*problem_out) {
        text += strspn(text, whitespace);
        if (!*text)
            break;
        words[count] = malloc(strlen(text) + 1);
        *problem_out =
            words[count] ? parse_word(&text, words[count]) : "cannot be parsed:  out of memory";
        count++;
    }
    if (!*problem_out && (count == 0 || !*words[0]))
        *problem_out = "does not name a program";
    if (!*problem_out)
        return words;
    words_free(words);
    return NULL;
}
