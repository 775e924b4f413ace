/* SPDX-License-Identifier: MIT
 *
 * Masks the passwords in a DSN. The input may be malformed, typically because a password is not
 * percent-encoded, so this does not use the parser and masks too much when in doubt.
 *
 * Two passes mark the secret characters in an array of flags, one for parameters and one for the
 * credentials before the host. Each run of marked characters then becomes "***":
 *
 *     mysql://app:s3cret@db/shop?sslpassword=abc  ->  mysql://app:***@db/shop?sslpassword=***
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/worker.h>
#include <string.h>

#include "driver/dsn.h"
#include "util/platform.h"
#include "util/process.h"
#include "util/str.h"

/* A name that contains "%" counts, because it could be an encoded form of any name. */
static bool may_be_secret_name(const char *p, size_t n)
{
    static const char *const fragments[] = {"pass", "pwd", "secret", "auth", "token", "%"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(fragments); i++)
        if (jobq__str_icontains(p, n, fragments[i]))
            return true;
    return false;
}

/* The parser rejects DSNs based on this, so it is narrower than may_be_secret_name. */
bool jobq__dsn_is_password_name(const char *p, size_t n)
{
    static const char *const suffixes[] = {"password", "passwd", "pass", "pwd",
                                           "secret",   "auth",   "token"};

    while (n > 0 && p[n - 1] == ' ')
        n--;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(suffixes); i++) {
        const size_t length = strlen(suffixes[i]);

        if (n >= length && jobq__str_icontains(p + n - length, length, suffixes[i]))
            return true;
    }
    return false;
}

/* Marks the values of secret parameters. Outside a query string (PDO's and libpq's key=value forms)
 * a value can be quoted, so everything up to the end of the DSN is masked. */
static void mark_parameters(const char *dsn, bool *is_secret)
{
    for (size_t i = 0, name_at = 0; dsn[i]; i++) {
        if (dsn[i] == '=' && may_be_secret_name(dsn + name_at, i - name_at)) {
            const bool in_query = name_at > 0 && strchr("?&", dsn[name_at - 1]);
            const char *value = dsn + i + 1;
            const size_t value_length = in_query ? strcspn(value, "&") : strlen(value);

            /* In a URL, the text before the first separator is not a parameter's name. */
            if (name_at > 0 || !strstr(dsn, "://"))
                memset(is_secret + i + 1, true, value_length);
        }
        if (strchr("?&;=", dsn[i]))
            name_at = i + 1;
    }
}

/* Returns the '@' that ends the credentials, or NULL. An unencoded password can contain '@' and
 * '?', so this is the last '@', even if it seems to be in the query string. The exception is a DSN
 * such as "host/db?user=me@example.com": after a path, an '@' in `user` or `password` is taken to
 * be part of that value. */
static const char *find_credentials_end(const char *start)
{
    const size_t before_query = strcspn(start, "?");
    const bool has_path = memchr(start, '/', before_query) != NULL;
    const char *end = jobq__memrchr(start, '@', before_query);

    for (const char *p = start + before_query; *p; p += 1 + strcspn(p + 1, "&")) {
        const char *parameter = p + 1;
        const char *at = jobq__memrchr(parameter, '@', strcspn(parameter, "&"));
        const bool is_credential = strncmp(parameter, "user=", strlen("user=")) == 0 ||
                                   strncmp(parameter, "password=", strlen("password=")) == 0;

        if (at && !(has_path && is_credential))
            end = at;
    }
    return end;
}

/* Marks the password in "user:password@host". */
static void mark_credentials(const char *dsn, bool *is_secret)
{
    const size_t scheme_length = jobq__dsn_scheme_length(dsn);
    const bool is_sql = jobq__str_icontains(dsn, scheme_length, "sql") ||
                        jobq__str_icontains(dsn, scheme_length, "postg") ||
                        jobq__str_icontains(dsn, scheme_length, "mariadb");
    const char *start = scheme_length > 0 ? dsn + scheme_length + strlen(":") : dsn;
    const char *end, *colon;

    if (strncmp(start, "//", 2) == 0)
        start += 2;
    end = find_credentials_end(start);
    if (!end)
        return;

    /* Credentials without a colon are a user name for SQL stores and a password for Redis.
     * In redis://ab@c:d@host, all of "ab@c:d" may be that password, so only a colon before the
     * first '@' counts there. */
    colon = memchr(start, ':', is_sql ? (size_t)(end - start) : strcspn(start, "@"));
    if (colon)
        start = colon + 1;
    if (colon || !is_sql)
        memset(is_secret + (start - dsn), true, (size_t)(end - start));
}

const char *jobq__dsn_mask(const char *dsn, jobq__arena *arena)
{
    const size_t n = strlen(dsn);
    bool *is_secret = jobq__arena_alloc(arena, n + 1);
    char *masked = jobq__arena_alloc(arena, strlen("***") * n + 1), *out = masked;

    if (!is_secret || !masked)
        return "***";
    mark_parameters(dsn, is_secret);
    mark_credentials(dsn, is_secret);
    for (size_t i = 0; i < n; i++)
        if (!is_secret[i])
            *out++ = dsn[i];
        else if (i == 0 || !is_secret[i - 1])
            out = stpcpy(out, "***");
    *out = '\0';
    return masked;
}

/* The text cannot grow, so its end is cut off if "***" is longer than the password. */
void jobq__dsn_mask_within(char *text)
{
    char *dsn = strstr(text, "://");
    jobq__arena arena = {0};
    const char *masked;
    size_t length;

    if (!dsn)
        return;
    /* Go back to the start of the scheme. */
    while (dsn > text && jobq__dsn_scheme_length(dsn - 1) > 0)
        dsn--;
    length = strlen(dsn);
    masked = jobq__dsn_mask(dsn, &arena);
    memset(dsn, 0, length);
    memcpy(dsn, masked, strnlen(masked, length));
    jobq__arena_free(&arena);
}

/* Hides passwords from `ps`. The title consists of the arguments, each ended by a NUL. */
void jobq_mask_process_title(void)
{
    size_t size;
    char *title = jobq__process_title(&size);

    for (size_t i = 0; i < size && memchr(title + i, '\0', size - i); i += strlen(title + i) + 1)
        jobq__dsn_mask_within(title + i);
}
