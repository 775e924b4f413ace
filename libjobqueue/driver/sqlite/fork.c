/* SPDX-License-Identifier: MIT
 *
 * Closes all connections to SQLite files before the process forks. Both processes reconnect on
 * their next call.
 *
 * SQLite records its file locks in process memory, so a child that inherited an open connection
 * would see locks that are never released. A memory store has no file, and stays connected.
 */
#include "driver/sqlite/fork.h"
#include "driver/sqlite/connect.h"
#include "util/os/fork.h"
#include "util/os/lock_fd.h"
#include <pthread.h>

static pthread_mutex_t stores_lock = PTHREAD_MUTEX_INITIALIZER;
static sqlite_store *open_stores;
static pthread_once_t fork_once = PTHREAD_ONCE_INIT;
bool jobq__sqlite_is_forking;

/* Waits for calls in other threads (each is bounded by read_timeout), and closes every file. */
static void before_fork(void)
{
    pthread_mutex_lock(&stores_lock);
    __atomic_store_n(&jobq__sqlite_is_forking, true, __ATOMIC_RELAXED);
    for (sqlite_store *store = open_stores; store; store = store->next) {
        jobq__sqlite_lock_store(store, /* for_fork */ true);
        if (store->in_memory)
            continue;
        /* Closing the last connection normally runs a checkpoint, which would delay the fork. */
        if (store->db)
            sqlite3_db_config(store->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
        jobq__sqlite_disconnect(store);
    }
}

static void after_fork(void)
{
    for (sqlite_store *store = open_stores; store; store = store->next)
        jobq__sqlite_unlock_store(store);
    __atomic_store_n(&jobq__sqlite_is_forking, false, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&stores_lock);
}

static void install_fork_handlers(void)
{
    jobq__lock_fd_init(); /* a child also closes the descriptors that are kept for file locks */
    jobq__fork_register(before_fork, after_fork);
}

void jobq__sqlite_register(sqlite_store *store)
{
    pthread_once(&fork_once, install_fork_handlers);
    pthread_mutex_lock(&stores_lock);
    store->next = open_stores;
    store->link = &open_stores;
    if (open_stores)
        open_stores->link = &store->next;
    open_stores = store;
    pthread_mutex_unlock(&stores_lock);
}

void jobq__sqlite_unregister(sqlite_store *store)
{
    jobq__sqlite_lock_store(store, /* for_fork */ false);
    jobq__sqlite_disconnect(store);
    jobq__sqlite_unlock_store(store);
    pthread_mutex_lock(&stores_lock);
    *store->link = store->next;
    if (store->next)
        store->next->link = store->link;
    pthread_mutex_unlock(&stores_lock);
}
