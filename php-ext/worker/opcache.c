/* SPDX-License-Identifier: MIT
 *
 * Turns on OPcache in worker processes. It is off by default on the command line, so a worker would
 * compile a template again for every job that includes it.
 *
 * OPcache reads its settings once, before any script runs, so a worker option would come too late.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/pools.h>
#include <php_ini.h>

/* A newer file is not cached, because another process may still be writing it. */
#define MIN_FILE_AGE_SECONDS 2

/* These override php.ini, whose values were meant for a web server. NULL removes a setting. */
static const struct {
    const char *name, *value;
} settings[] = {
    {"opcache.enable_cli", "1"},
    /* A child process that is killed while it adds a shared string could corrupt their table, and
     * the others would hang. Doing without them costs a Laravel job about 2%. */
    {"opcache.interned_strings_buffer", "0"},
    /* The rest make scripts behave as without OPcache: each include gets the code on disk. */
    {"opcache.jit_buffer_size", "0"},
    {"opcache.validate_timestamps", "1"},
    {"opcache.revalidate_freq", "0"},
    {"opcache.revalidate_path", "1"},
    {"opcache.file_update_protection", ZEND_TOSTR(MIN_FILE_AGE_SECONDS)},
    {"opcache.enable_file_override", "0"},
    {"opcache.save_comments", "1"},
    {"opcache.preload", NULL},
    {"opcache.file_cache", NULL},
    {"opcache.file_cache_only", "0"},
    {"opcache.file_cache_read_only", "0"},
};

static bool is_enabled; /* by this file, not by the user */

static void override_setting(const char *name, const char *text)
{
    zend_string *value =
        text ? zend_string_init_interned(text, strlen(text), /* permanent */ true) : NULL;

    /* Since PHP 8.5, OPcache has already registered the setting, and must be told of the change. */
    zend_ini_entry *entry = zend_hash_str_find_ptr(EG(ini_directives), name, strlen(name));
    if (entry) {
        entry->value = value;
        entry->on_modify(entry, value, entry->mh_arg1, entry->mh_arg2, entry->mh_arg3,
                         ZEND_INI_STAGE_STARTUP);
        return;
    }

    /* In older versions, OPcache starts later and reads the parsed php.ini. */
    HashTable *php_ini = php_ini_get_configuration_hash();
    if (value) {
        zval element;
        ZVAL_STR(&element, value);
        zend_hash_str_update(php_ini, name, strlen(name), &element);
    } else {
        zend_hash_str_del(php_ini, name, strlen(name));
    }
}

/* PHP exits if OPcache cannot create its lock file, as in a read-only container. */
static bool can_create_lock_file(void)
{
    const zval *directory = cfg_get_entry(ZEND_STRL("opcache.lockfile_path"));
    return access(directory ? Z_STRVAL_P(directory) : "/tmp", W_OK) == 0;
}

void php_jobq_opcache_enable(void)
{
    const bool user_has_chosen = cfg_get_entry(ZEND_STRL("opcache.enable_cli")) != NULL;
    if (!jobq_process_is_worker() || user_has_chosen || !can_create_lock_file()) {
        return;
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(settings); i++) {
        override_setting(settings[i].name, settings[i].value);
    }
    is_enabled = true;
}

/* OPcache caches a file only if it was written file_update_protection seconds before the request
 * began. A worker is one long request, so templates that it generates would never qualify. This is
 * called before each job, and subtracts the worker's uptime from the setting. After 60 seconds it
 * is 2 - 60 = -58, which again means "written at least 2 seconds ago". */
void php_jobq_opcache_allow_new_files(void)
{
    static zend_long current_protection;
    if (!is_enabled) {
        return;
    }
    const zend_long uptime = time(NULL) - (zend_long)sapi_get_request_time();
    const zend_long protection = MIN_FILE_AGE_SECONDS - uptime;
    if (protection == current_protection || protection == 0) { /* 0 would turn the check off */
        return;
    }

    current_protection = protection;
    zend_string *name = ZSTR_INIT_LITERAL("opcache.file_update_protection", false);
    zend_string *value = zend_long_to_str(protection);
    zend_alter_ini_entry(name, value, ZEND_INI_USER, ZEND_INI_STAGE_RUNTIME);
    zend_string_release(name);
    zend_string_release(value);
}
