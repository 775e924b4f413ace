/* SPDX-License-Identifier: MIT */
#include "core/control/attribution.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/validate.h"
#include "util/error.h"
#include "util/str.h"

const char *jobq__local_user(char out[JOBQ__AUTHOR_SIZE])
{
    char host[256] = "", passwd_buffer[4096];
    struct passwd entry, *found = NULL;
    const char *user = getenv("SUDO_USER");

    if (gethostname(host, sizeof(host) - 1) != 0)
        strcpy(host, "localhost");
    if (!user && getpwuid_r(geteuid(), &entry, passwd_buffer, sizeof(passwd_buffer), &found) == 0 &&
        found)
        user = found->pw_name;
    if (user)
        jobq__format(out, JOBQ__AUTHOR_SIZE, "%s@%s", user, host);
    else /* a container's user often has no name */
        jobq__format(out, JOBQ__AUTHOR_SIZE, "%ld@%s", (long)geteuid(), host);
    return out;
}

int jobq__attribution_check(jobq_attribution attribution)
{
    const char *note = attribution.note;
    char excerpt[64];

    if (!note || jobq__check_label(note, strlen(note)) == 0)
        return 0;
    jobq__str_one_line(excerpt, sizeof(excerpt), note, strlen(note));
    return jobq__error_invalid(
        "note",
        "note must be 1 to 255 bytes of UTF-8 without control characters, got %zu bytes: \"%s\"",
        strlen(note), excerpt);
}

void jobq__attribution_encode(jobq__buf *out, jobq_attribution attribution, int64_t now_ms)
{
    char author[JOBQ__AUTHOR_SIZE], user[JOBQ__AUTHOR_SIZE];

    if (attribution.set_by && *attribution.set_by)
        jobq__str_one_line(author, sizeof(author), attribution.set_by, strlen(attribution.set_by));
    else
        jobq__format(author, sizeof(author), "the application (%s)", jobq__local_user(user));
    jobq__encode_int(out, now_ms);
    jobq__encode_text(out, author);
    jobq__encode_text(out, attribution.note);
}

jobq_attribution jobq__attribution_decode(jobq_slice stored)
{
    const int64_t end_of_year_9999_ms = INT64_C(253402300799000);
    jobq__decoder in = jobq__decoder_of(stored);
    jobq_attribution attribution = {.set_at_ms = jobq__decode_int_in(&in, 0, end_of_year_9999_ms)};

    attribution.set_by = jobq__decode_text(&in);
    attribution.note = jobq__decode_text(&in);
    if (in.failed)
        return (jobq_attribution){0};
    return attribution;
}
