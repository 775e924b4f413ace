/* SPDX-License-Identifier: MIT
 *
 * Fuzzes DSN parsing. A rejected DSN must set an error, and a masked DSN must hide the password.
 */
#include "driver/driver.h"

#include <stdlib.h>
#include <string.h>

#include "fuzz.h"

static int consume_option(void *user_data, const char *name, const char *value, size_t n)
{
    size_t *checksum = user_data;

    *checksum += strlen(name) + n + (n ? (unsigned char)value[n - 1] : 0u);
    return 0;
}

static size_t occurrences(const char *text, const char *secret)
{
    size_t n = 0;

    for (text = strstr(text, secret); text; text = strstr(text + 1, secret))
        n++;
    return n;
}

/* Checks that the password occurs less often after masking. It need not disappear, because the same
 * string may also be another part of the DSN, such as the host name. */
static void check_masked(const char *dsn, const char *masked, jobq_slice password)
{
    char *secret = malloc(password.n + 1);

    require(secret != NULL);
    if (password.n)
        memcpy(secret, password.p, password.n);
    secret[password.n] = '\0';
    if (password.n && !strchr(secret, '*') && !strchr(dsn, '%')) /* not percent-encoded */
        require(occurrences(masked, secret) < occurrences(dsn, secret));
    free(secret);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *dsn = malloc(size + 1);
    jobq__arena arena = {0};
    jobq_driver_config config;
    size_t checksum = 0;
    const char *masked;
    int rc;

    require(dsn != NULL);
    if (size)
        memcpy(dsn, data, size);
    dsn[size] = '\0';
    memset(&config, 0, sizeof(config));
    rc = jobq__dsn_parse(dsn, &arena, &config, consume_option, &checksum);
    require(rc == 0 || jobq_error_code(jobq_error_last()) == rc);
    if (rc == 0)
        require(config.scheme != NULL && config.port >= 0 && config.port <= 65535);
    masked = jobq__dsn_mask(dsn, &arena);
    require(masked != NULL && strlen(masked) <= 2 * strlen(dsn) + 8);
    if (rc == 0)
        check_masked(dsn, masked, config.password);
    jobq__arena_free(&arena);
    free(dsn);
    return 0;
}
