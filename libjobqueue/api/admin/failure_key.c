/* SPDX-License-Identifier: MIT
 *
 * Computes a job's failure key, which must not depend on the locale.
 */
#include <inttypes.h>
#include <jobqueue/filter.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "util/hash.h"
#include "util/str.h"

/* Includes the NUL byte, which separates the string from the next one. */
static uint64_t hash_string(uint64_t hash, const char *string)
{
    return string ? jobq__hash64(hash, string, strlen(string) + 1) : jobq__hash64(hash, "", 1);
}

/* The hyphen keeps a UUID in one word. */
static bool is_word_character(char c)
{
    return c == '-' || jobq__is_digit(c) || (jobq__to_lower(c) >= 'a' && jobq__to_lower(c) <= 'z');
}

/* Whether a status code may follow this word, as in "HTTP 404". Case is ignored. */
static bool introduces_status(const char *word, size_t n)
{
    static const char *const words[] = {"http", "status", "code", "error"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(words); i++)
        if (strlen(words[i]) == n && jobq__str_icontains(word, n, words[i]))
            return true;
    return false;
}

/* Whether the word has three digits, and is not part of a URL or a version number. It must not be
 * the first word of its message, because the character before it is read. */
static bool looks_like_status(const char *word, size_t n)
{
    return n == 3 && strspn(word, "0123456789") == n && word[-1] != '/' && word[-1] != '.';
}

/* Hashes an error message, with "0" in place of each word that contains a digit. "User 17 not
 * found" and "User 42 not found" therefore have the same hash. Status codes are kept, so "HTTP 404"
 * and "HTTP 500" differ. */
static uint64_t hash_message(uint64_t hash, const char *message)
{
    bool expects_status = false; /* stays set across the version in "HTTP/1.1 404" */

    while (*message) {
        bool is_variable = false;
        size_t n = 0;

        for (; is_word_character(message[n]); n++)
            is_variable |= jobq__is_digit(message[n]);
        if (expects_status && looks_like_status(message, n))
            is_variable = false;
        if (n > 0 && !is_variable)
            expects_status = introduces_status(message, n);
        if (n == 0) /* a character between words */
            n = 1;
        hash = is_variable ? jobq__hash64(hash, "0", 1) : jobq__hash64(hash, message, n);
        message += n;
    }
    return hash;
}

void jobq_info_failure_key(const jobq_info *job, char key_out[JOBQ_FAILURE_KEY_SIZE])
{
    const char *name = jobq_display_name(jobq_info_text(job, JOBQ_INFO_NAME, NULL));
    const char *class_name, *message;
    uint64_t hash = hash_string(JOBQ__HASH64_START, name);

    if (jobq_info_error(job, &class_name, &message, NULL, NULL))
        hash = hash_message(hash_string(hash, class_name), message ? message : "");
    else
        hash = hash_string(hash, jobq_info_text(job, JOBQ_INFO_REASON, NULL));
    snprintf(key_out, JOBQ_FAILURE_KEY_SIZE, "%016" PRIx64, hash);
}
