/* SPDX-License-Identifier: MIT
 *
 * Fuzzes option parsing. Two bytes select the scope and style, followed by "name=value" lines.
 * Every rejected value must set an error.
 */
#include <jobqueue/conf.h>
#include <jobqueue/sys/binding.h>

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"

static void set_line(jobq_conf *conf, const char *line, size_t n)
{
    const char *equals = memchr(line, '=', n);
    size_t length = equals ? (size_t)(equals - line) : n;
    const char *value = equals ? equals + 1 : line + n;
    char name[64];
    int rc;

    if (length >= sizeof(name))
        length = sizeof(name) - 1;
    memcpy(name, line, length);
    name[length] = '\0';
    rc = jobq_conf_set(conf, name, value, (size_t)(line + n - value));
    require(rc >= 0 || jobq_error_code(jobq_error_last()) == rc);
    rc = jobq_conf_add(conf, name, value, (size_t)(line + n - value));
    require(rc >= 0 || jobq_error_code(jobq_error_last()) == rc);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq_conf *conf, *overrides;
    const char *p, *end;
    int scope, style;

    if (size < 2)
        return 0;
    scope = 1 << (data[0] & 3);
    style = data[1] % 3;
    conf = jobq_conf_new(scope, style);
    overrides = jobq_conf_new(scope, style);
    require(conf && overrides);
    p = (const char *)data + 2;
    end = (const char *)data + size;
    for (int line = 0; p < end; line++) {
        const char *stop = memchr(p, '\n', (size_t)(end - p));

        stop = stop ? stop : end;
        set_line(line & 1 ? overrides : conf, p, (size_t)(stop - p));
        p = stop < end ? stop + 1 : end;
    }
    require(jobq_conf_merge(conf, overrides) >= 0);
    jobq_conf_reset(conf);
    jobq_conf_free(conf);
    jobq_conf_free(overrides);
    return 0;
}
