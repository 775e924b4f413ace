/* SPDX-License-Identifier: MIT
 *
 * The list of drivers. It also knows the schemes of drivers that are not in this build, so that the
 * error can name the missing dependency.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/version.h>
#include <stdio.h>
#include <string.h>

#include "driver/driver.h"
#include "util/error.h"
#include "util/str.h"

/* Declared here because the drivers' headers include those of their client libraries. */
extern const jobq_driver jobq__sqlite_driver, jobq__sqlite_memory_driver, jobq__redis_driver,
    jobq__redis_cluster_driver, jobq__pgsql_driver, jobq__mysql_driver;

static const jobq_driver *const drivers[] = {
#if JOBQ_WITH_SQLITE
    &jobq__sqlite_driver,
#endif
#if JOBQ_WITH_REDIS
    &jobq__redis_driver,
    &jobq__redis_cluster_driver,
#endif
#if JOBQ_WITH_PGSQL
    &jobq__pgsql_driver,
#endif
#if JOBQ_WITH_MYSQL
    &jobq__mysql_driver,
#endif
#if JOBQ_WITH_SQLITE
    &jobq__sqlite_memory_driver,
#endif
    NULL,
};

/* Why a driver was not built. Only builds that use configure record the reason. In the message, the
 * name of the dependency follows each text. */
enum { UNSPECIFIED, NOT_FOUND, DISABLED };
static const char *const reasons[] = {
    [UNSPECIFIED] = "it was disabled, or the build did not find ",
    [NOT_FOUND] = "configure did not find ",
    [DISABLED] = "it was disabled with configure --without-...; it needs ",
};

enum { SQLITE_BIT = 1, REDIS_BIT = 2, PGSQL_BIT = 4, MYSQL_BIT = 8 };
#ifdef JOBQ_LEFT_OUT /* configure.ac sets one bit per driver disabled with --without-NAME */
#define REASON(bit) (JOBQ_LEFT_OUT & (bit) ? DISABLED : NOT_FOUND)
#else
#define REASON(bit) UNSPECIFIED
#endif

/* How to build again with the driver whose build option replaces %s. setup.py and config.m4 say
 * which extension contains the core. Repeating the first installation is not enough: pip would
 * reuse its cached wheel, pecl would refuse, and make would keep its object files. */
#if defined(JOBQ_IN_PYTHON_MODULE)
#define REBUILD_FORMAT \
    "run: JOBQUEUE_WITH=%s pip install --force-reinstall --no-cache-dir libjobqueue==" JOBQ_VERSION
#elif defined(JOBQ_IN_PHP_MODULE)
#define REBUILD_FORMAT                                                                       \
    "uninstall the extension and install it again with pecl or PIE, or run in its sources: " \
    "./configure --with-jobqueue-%s && make clean && make install"
#else
#define REBUILD_FORMAT \
    "configure libjobqueue again with --with-%s, and run: make clean && make install"
#endif

static const struct {
    const char *name, *build_option, *schemes, *dependency;
    int reason;
} optional_drivers[] = {
    {"sqlite", "sqlite", "sqlite memory", "SQLite (Debian: libsqlite3-dev)", REASON(SQLITE_BIT)},
    {"redis", "redis",
     "redis rediss redis+unix redis-sentinel rediss-sentinel redis-cluster rediss-cluster",
     "hiredis, OpenSSL and zlib (Debian: libhiredis-dev libssl-dev zlib1g-dev)", REASON(REDIS_BIT)},
    {"postgresql", "pgsql", "postgresql postgres", "libpq (Debian: libpq-dev)", REASON(PGSQL_BIT)},
    {"mysql", "mysql", "mysql mariadb", "libmariadb (Debian: libmariadb-dev)", REASON(MYSQL_BIT)},
};

const char *jobq_driver_name(size_t i)
{
    return i < JOBQ_ARRAY_LENGTH(drivers) && drivers[i] ? drivers[i]->name : NULL;
}

/* Enumerates the candidates for a "did you mean" suggestion. */
static const char *scheme_at(void *user_data, size_t i)
{
    static const char *const all[] = {
        "sqlite",         "memory",          "redis",         "rediss",         "redis+unix",
        "redis-sentinel", "rediss-sentinel", "redis-cluster", "rediss-cluster", "postgresql",
        "postgres",       "mysql",           "mariadb"};

    (void)user_data;
    return i < JOBQ_ARRAY_LENGTH(all) ? all[i] : NULL;
}

void jobq__driver_list(char *out, size_t size)
{
    size_t used = 0;

    snprintf(out, size, "none");
    for (size_t i = 0; drivers[i] && used < size; i++)
        used += (size_t)snprintf(out + used, size - used, "%s%s", i ? ", " : "", drivers[i]->name);
}

static int unknown_scheme_error(const char *scheme, size_t n)
{
    char name[64], driver_names[256];
    const char *suggestion;

    jobq__driver_list(driver_names, sizeof(driver_names));
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(optional_drivers); i++)
        if (jobq__str_list_contains(optional_drivers[i].schemes, scheme, n))
            return jobq__error_config(
                "the %s driver is not part of this build: %s%s (built in: %s). "
                "Install what it needs, then " REBUILD_FORMAT,
                optional_drivers[i].name, reasons[optional_drivers[i].reason],
                optional_drivers[i].dependency, driver_names, optional_drivers[i].build_option);
    snprintf(name, sizeof(name), "%.*s", (int)(n < 60 ? n : 60), scheme);
    suggestion =
        strcmp(name, "sentinel") == 0 ? "redis-sentinel" : jobq__str_nearest(name, scheme_at, NULL);
    if (suggestion)
        return jobq__error_config(
            "unknown store \"%s\" in the DSN, did you mean \"%s\"? (built in: %s)", name,
            suggestion, driver_names);
    return jobq__error_config("unknown store \"%s\" in the DSN (built in: %s)", name, driver_names);
}

const jobq_driver *jobq__driver_find(const char *scheme, size_t n)
{
    for (size_t i = 0; drivers[i]; i++)
        if (jobq__str_list_contains(drivers[i]->schemes, scheme, n))
            return drivers[i];
    unknown_scheme_error(scheme, n);
    return NULL;
}
