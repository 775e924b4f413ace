/* SPDX-License-Identifier: MIT
 *
 * Turns OPcache on in workers (rule K12). OPcache reads its settings once, after the modules have
 * started and before any script runs, so a worker option would come too late.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <jobqueue/sys/pools.h>
#include <php_ini.h>

/* These replace settings that had no effect on the command line, and were meant for a web server.
 * Every include then gets the code that is on disk. NULL removes a setting.
 *
 * Strings are not interned in shared memory, which costs a Laravel job about 2%. A child that was
 * killed while it added one could leave a cycle in their table, in which the others would hang. */
/* clang-format off */
static const char *const settings[][2] = {
    {"enable_cli", "1"}, {"interned_strings_buffer", "0"}, {"jit_buffer_size", "0"},
    {"validate_timestamps", "1"}, {"revalidate_freq", "0"}, {"revalidate_path", "1"},
    {"file_update_protection", "2"}, {"enable_file_override", "0"}, {"save_comments", "1"},
    {"preload", NULL}, {"file_cache", NULL}, {"file_cache_only", "0"}, {"file_cache_read_only", "0"}
};
/* clang-format on */
static bool is_enabled;

static void configure(const char *setting, const char *text)
{
    char name[64];
    const size_t n = (size_t)snprintf(name, sizeof(name), "opcache.%s", setting);
    zend_ini_entry *entry = zend_hash_str_find_ptr(EG(ini_directives), name, n);
    zend_string *value = text ? zend_string_init_interned(text, strlen(text), true) : NULL;
    zval copy;
    if (entry) { /* since PHP 8.5, OPcache registers its settings before this module starts */
        entry->value = value;
        entry->on_modify(entry, value, entry->mh_arg1, entry->mh_arg2, entry->mh_arg3,
                         ZEND_INI_STAGE_STARTUP);
    } else if (value) {
        ZVAL_STR(&copy, value);
        zend_hash_str_update(php_ini_get_configuration_hash(), name, n, &copy);
    } else {
        zend_hash_str_del(php_ini_get_configuration_hash(), name, n);
    }
}

void php_jobq_opcache_enable(void)
{
    /* PHP exits if OPcache cannot create its lock file, as in a read-only container. */
    const zval *directory = cfg_get_entry(ZEND_STRL("opcache.lockfile_path"));
    is_enabled = jobq_process_is_worker() && !cfg_get_entry(ZEND_STRL("opcache.enable_cli")) &&
                 access(directory ? Z_STRVAL_P(directory) : "/tmp", W_OK) == 0;
    for (size_t i = 0; is_enabled && i < sizeof(settings) / sizeof(*settings); i++) {
        configure(settings[i][0], settings[i][1]);
    }
}

/* OPcache skips files that are less than file_update_protection seconds older than the request. A
 * worker is one request, so the templates that it compiles would never be cached. */
void php_jobq_opcache_admit_new_files(void)
{
    static zend_long current;
    const zend_long seconds = is_enabled ? (zend_long)sapi_get_request_time() - time(NULL) + 2 : 0;
    if (seconds != 0 && seconds != current) { /* 0 would turn the protection off */
        zend_string *name = zend_string_init(ZEND_STRL("opcache.file_update_protection"), false);
        zend_string *value = zend_long_to_str(current = seconds);
        zend_alter_ini_entry(name, value, ZEND_INI_USER, ZEND_INI_STAGE_RUNTIME);
        zend_string_release(name);
        zend_string_release(value);
    }
}
