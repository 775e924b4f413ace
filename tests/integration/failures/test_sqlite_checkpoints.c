/* SPDX-License-Identifier: MIT
 *
 * A checkpoint loses nothing if a writer starts the WAL anew after the checkpoint has read the
 * WAL's header (rule B1). SQLite itself prevents that only since 3.51.3.
 *
 * SQLite calls a file's xUnfetch at that moment, if the header has changed since the connection's
 * last read. The tests replace that method with the write.
 */
#include <sqlite3.h>

#include "integration/pool.h"

enum { WRITES_BEFORE = 10, WRITES_AFTER = 100 };

static const char driver_vfs[] = "jobqueue", application_vfs[] = "unix";

static struct {
    pool *pool;
    sqlite3 *application;
    void (*write)(void);
    int jobs, rows; /* confirmed so far */
    bool has_happened;
} race;

static int query_int(sqlite3 *db, const char *sql)
{
    sqlite3_stmt *statement;
    int value;

    if (sqlite3_prepare_v2(db, sql, -1, &statement, NULL) != SQLITE_OK ||
        sqlite3_step(statement) != SQLITE_ROW)
        fail_msg("%s: %s", sql, sqlite3_errmsg(db));
    value = sqlite3_column_int(statement, 0);
    sqlite3_finalize(statement);
    return value;
}

static sqlite3 *open_database(const char *vfs)
{
    sqlite3 *db;

    assert_int_equal(sqlite3_open_v2(race.pool->db, &db, SQLITE_OPEN_READWRITE, vfs), SQLITE_OK);
    query_int(db, "SELECT count(*) FROM sqlite_master"); /* opens the WAL */
    return db;
}

static void execute(const char *sql)
{
    assert_int_equal(sqlite3_exec(race.application, sql, NULL, NULL, NULL), SQLITE_OK);
}

static void push_job(void)
{
    pool_push(race.pool, "noop", 0, NULL);
    race.jobs++;
}

static void insert_row(void)
{
    execute("INSERT INTO orders VALUES (randomblob(2000))");
    race.rows++;
}

/* Returns the number of pages in the WAL. */
static int checkpoint(sqlite3 *db)
{
    int pages;

    assert_int_equal(sqlite3_wal_checkpoint_v2(db, "main", SQLITE_CHECKPOINT_PASSIVE, &pages, NULL),
                     SQLITE_OK);
    return pages;
}

static int write_in_place_of_unfetch(sqlite3_file *file, sqlite3_int64 offset, void *page)
{
    (void)file, (void)offset, (void)page;
    race.write();
    race.has_happened = true;
    return SQLITE_OK;
}

static void checkpoint_during_write(sqlite3 *db)
{
    const sqlite3_io_methods *original;
    sqlite3_io_methods methods;
    sqlite3_file *file;

    assert_int_equal(sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file), SQLITE_OK);
    original = file->pMethods;
    methods = *original;
    methods.iVersion = 3;
    methods.xUnfetch = write_in_place_of_unfetch;
    file->pMethods = &methods;
    checkpoint(db);
    file->pMethods = original;
    assert_true(race.has_happened);
}

static void expect_all_writes(void)
{
    sqlite3 *db = open_database(driver_vfs);

    assert_int_equal(query_int(db, "SELECT integrity_check = 'ok' FROM pragma_integrity_check"), 1);
    assert_int_equal(query_int(db, "SELECT count(*) FROM jobqueue_jobs"), race.jobs);
    assert_int_equal(query_int(db, "SELECT count(*) FROM orders"), race.rows);
    sqlite3_close(db);
}

static void run_race(pool *p, const char *checkpointer_vfs, void (*write)(void))
{
    sqlite3 *checkpointer;
    int pages;

    race = (__typeof__(race)){.pool = p, .write = write};
    push_job();
    race.application = open_database(application_vfs);
    execute("PRAGMA synchronous = OFF; CREATE TABLE orders (data)");
    checkpointer = open_database(checkpointer_vfs);
    for (int i = 0; i < WRITES_BEFORE; i++)
        write();
    checkpoint(race.application); /* a complete checkpoint lets the next writer start anew */
    checkpoint_during_write(checkpointer);

    /* A stale checkpoint marks as many pages as copied as the old WAL had. The next one would skip
     * them, so use them for data that is not written again. */
    for (int i = 0; i < WRITES_AFTER; i++)
        insert_row();
    pages = checkpoint(checkpointer);
    expect_all_writes();

    write();
    assert_true(checkpoint(checkpointer) < pages); /* the WAL is reused again */
    sqlite3_close(checkpointer);
    sqlite3_close(race.application);
}

static void test_the_drivers_checkpoint_survives_a_push(void **state)
{
    run_race(*state, driver_vfs, push_job);
}

static void test_the_drivers_checkpoint_survives_an_applications_write(void **state)
{
    run_race(*state, driver_vfs, insert_row);
}

static void test_an_applications_checkpoint_survives_a_push(void **state)
{
    run_race(*state, application_vfs, push_job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_drivers_checkpoint_survives_a_push, pool_set_up,
                                        pool_tear_down),
        cmocka_unit_test_setup_teardown(test_the_drivers_checkpoint_survives_an_applications_write,
                                        pool_set_up, pool_tear_down),
        cmocka_unit_test_setup_teardown(test_an_applications_checkpoint_survives_a_push,
                                        pool_set_up, pool_tear_down),
    };

    return cmocka_run_group_tests_name("integration/sqlite_checkpoints", tests, NULL, NULL);
}
