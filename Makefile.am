# SPDX-License-Identifier: MIT
# Builds the library, the program and the C tests without recursive make. autogen.sh lists the files in sources.am.
include sources.am

ACLOCAL_AMFLAGS = -I m4
# No source uses the macros of configure, and libtool starts a process to quote each of them.
DEFS =
AM_CFLAGS = -std=c11 $(JOBQ_CFLAGS)
AM_CPPFLAGS = -D_GNU_SOURCE \
    -DJOBQ_WITH_SQLITE=$(JOBQ_WITH_SQLITE) -DJOBQ_WITH_REDIS=$(JOBQ_WITH_REDIS) \
    -DJOBQ_WITH_PGSQL=$(JOBQ_WITH_PGSQL) -DJOBQ_WITH_MYSQL=$(JOBQ_WITH_MYSQL) \
    -I$(srcdir)/libjobqueue -I$(srcdir)/libjobqueue/include -I$(srcdir)/tests -I$(srcdir)/tests/support \
    $(MSGPACK_CFLAGS) $(CRYPTO_CFLAGS) $(CLIENT_CFLAGS) $(CMOCKA_CFLAGS)
# The client libraries of the enabled drivers.
CLIENT_CFLAGS = $(SQLITE_CFLAGS) $(REDIS_CFLAGS) $(PGSQL_CFLAGS) $(MYSQL_CFLAGS)
CLIENT_LIBS = $(SQLITE_LIBS) $(REDIS_LIBS) $(PGSQL_LIBS) $(MYSQL_LIBS)
AM_LDFLAGS = $(JOBQ_LDFLAGS)

# ---- library -----------------------------------------------------------------------------------
lib_LTLIBRARIES = libjobqueue.la
libjobqueue_la_SOURCES = $(LIBRARY_C) $(LIBRARY_H)
libjobqueue_la_LIBADD = $(LIBRARY_LIBS)
LIBRARY_LIBS = $(MSGPACK_LIBS) $(CRYPTO_LIBS) $(CLIENT_LIBS)
# With libjobqueue_la_CFLAGS, Automake would write a rule for each file, which makes it and make slow to start.
LIBRARY_CPPFLAGS = -DJOBQ_BUILDING -Iembedded
$(libjobqueue_la_OBJECTS): AM_CPPFLAGS += $(LIBRARY_CPPFLAGS)
$(libjobqueue_la_OBJECTS): AM_CFLAGS += -fvisibility=hidden
# The driver registry depends on configure's choices. The target is named through a variable, because
# Automake would otherwise omit its own rule for it.
registry_object = libjobqueue/driver/registry.lo
$(registry_object): AM_CPPFLAGS += "-DJOBQ_LEFT_OUT=($(JOBQ_LEFT_OUT))"
$(registry_object): Makefile
if WITH_SQLITE
libjobqueue_la_SOURCES += $(SQLITE_C)
endif
if WITH_REDIS
libjobqueue_la_SOURCES += $(REDIS_C)
endif
if WITH_PGSQL
libjobqueue_la_SOURCES += $(PGSQL_C)
endif
if WITH_MYSQL
libjobqueue_la_SOURCES += $(MYSQL_C)
endif

# The drivers include their SQL files as string literals.
EMBEDDED_SQL = $(LIBRARY_SQL:libjobqueue/%=embedded/%.inc)
$(libjobqueue_la_OBJECTS): | $(EMBEDDED_SQL)
# The files that define the constants of a driver. sources.am has the dependencies of each SQL file.
constant_files = libjobqueue/embed-constants.sh libjobqueue/core/record/reason.h $(PUBLIC_H) $(PUBLIC_SYS_H) \
    $(foreach header,$(LIBRARY_H),$(if $(filter libjobqueue/driver/,$(dir $(header))),$(header))) \
    $(filter $(patsubst %,libjobqueue/driver/%/%,interface common sql store $(1)),$(LIBRARY_H))
embedded/%.sql.inc: $(srcdir)/libjobqueue/%.sql $(srcdir)/libjobqueue/embed-sql.sh
	$(AM_V_GEN)$(SHELL) $(srcdir)/libjobqueue/embed-sql.sh embedded $*.sql

# The Redis driver includes its Lua scripts as string literals.
EMBEDDED_LUA = embedded/driver/redis/scripts.inc
$(libjobqueue_la_OBJECTS): | $(EMBEDDED_LUA)
$(EMBEDDED_LUA): $(LIBRARY_LUA) $(call constant_files,redis) libjobqueue/embed-lua.sh
	$(AM_V_GEN)$(SHELL) $(srcdir)/libjobqueue/embed-lua.sh embedded

# The server includes its static files. The dashboard is among them only if it has been built.
EMBEDDED_ASSETS = embedded/server/assets.inc
$(libjobqueue_la_OBJECTS): | $(EMBEDDED_ASSETS)
$(EMBEDDED_ASSETS): libjobqueue/embed-assets.sh libjobqueue/server/openapi.json $(wildcard $(srcdir)/dashboard/dist/*)
	$(AM_V_GEN)$(SHELL) $(srcdir)/libjobqueue/embed-assets.sh embedded

# The numbers are libtool's current:revision:age; current - age is the soname's number.
libjobqueue_la_LDFLAGS = $(AM_LDFLAGS) -version-info 0:0:0 -no-undefined
if HAVE_VERSION_SCRIPT
libjobqueue_la_LDFLAGS += -Wl,--version-script=$(srcdir)/libjobqueue/libjobqueue.sym
endif
EXTRA_libjobqueue_la_DEPENDENCIES = libjobqueue/libjobqueue.sym

jobqueuedir = $(includedir)/jobqueue
jobqueue_HEADERS = $(PUBLIC_H)
jobqueuesysdir = $(includedir)/jobqueue/sys
jobqueuesys_HEADERS = $(PUBLIC_SYS_H)
pkgconfig_DATA = libjobqueue.pc

# The program and the examples see only the public headers.
USER_CPPFLAGS = -D_GNU_SOURCE -I$(srcdir)/libjobqueue/include

# ---- program -----------------------------------------------------------------------------------
bin_PROGRAMS = jobqueue
jobqueue_SOURCES = $(CLI_C)
jobqueue_CPPFLAGS = $(USER_CPPFLAGS)
jobqueue_LDADD = libjobqueue.la

# The program generates its own manual page and completion scripts. A cross build cannot run the
# program and therefore omits them.
bashcompletiondir = $(datadir)/bash-completion/completions
zshcompletiondir = $(datadir)/zsh/site-functions
if !CROSS_COMPILING
nodist_man1_MANS = cli/jobqueue.1
nodist_bashcompletion_DATA = cli/bash/jobqueue
nodist_zshcompletion_DATA = cli/zsh/_jobqueue
endif
GENERATED_HELP = cli/jobqueue.1 cli/bash/jobqueue cli/zsh/_jobqueue
cli/jobqueue.1: HELP_OPTION = --man
cli/bash/jobqueue: HELP_OPTION = --completion=bash
cli/zsh/_jobqueue: HELP_OPTION = --completion=zsh
$(GENERATED_HELP): jobqueue$(EXEEXT)
	$(AM_V_GEN)$(MKDIR_P) $(@D) && ./jobqueue help $(HELP_OPTION) >$@.tmp && mv $@.tmp $@

# Rewrites the .pc file, because `make install prefix=...` may override the configured prefix.
install-data-hook:
	sed 's|^prefix=.*|prefix=$(prefix)|' libjobqueue.pc >'$(DESTDIR)$(pkgconfigdir)/libjobqueue.pc'
# libtool cannot uninstall from a directory whose name contains a space.
uninstall-hook:
	rm -f '$(DESTDIR)$(libdir)'/libjobqueue.la '$(DESTDIR)$(libdir)'/libjobqueue.so*

# ---- tests, fuzz targets, benchmarks, examples --------------------------------------------------
# The tests link an archive of the library's objects, so that they can call internal functions. libtool would need ten
# seconds to make it. `ar q` keeps the objects whose names occur in several directories.
check_LIBRARIES = libjobqueue-core.a
libjobqueue_core_a_SOURCES =
libjobqueue_core_a_AR = $(AR) qc
libjobqueue_core_a_LIBADD = $(foreach file,$(libjobqueue_la_OBJECTS:.lo=.o),$(dir $(file))$(JOBQ_OBJDIR)/$(notdir $(file)))
libjobqueue_core_a_DEPENDENCIES = $(libjobqueue_la_OBJECTS)
CORE_LIBS = libjobqueue-core.a $(LIBRARY_LIBS)

# Each program is built from the .c file of the same name, which is Automake's default.
LDADD = tests/libharness.la $(CORE_LIBS) $(CMOCKA_LIBS)
FUZZ_LIBS = tests/libreplay.la $(CORE_LIBS)
BENCH_LIBS = $(CORE_LIBS)
EXAMPLE_LIBS = libjobqueue.la
# These tests use the SQLite driver's internal header, which includes generated SQL.
SQLITE_USERS = tests/fuzz/coordinator.o tests/unit/orchestration/test_simulation.o tests/unit/worker/test_faults.o
$(SQLITE_USERS): AM_CPPFLAGS += -Iembedded
$(SQLITE_USERS): | $(EMBEDDED_SQL)

ALL_BENCH = $(BENCH_LIST)
EXTRA_PROGRAMS = $(ALL_BENCH) $(EXAMPLE_LIST)
DRIVER_TESTS =
DRIVER_FUZZ =
if WITH_SQLITE
ALL_BENCH += $(SQLITE_BENCH)
DRIVER_TESTS += $(SQLITE_TESTS)
DRIVER_FUZZ += $(SQLITE_FUZZ)
endif
if WITH_REDIS
ALL_BENCH += $(REDIS_BENCH)
DRIVER_TESTS += $(REDIS_TESTS)
DRIVER_FUZZ += $(REDIS_FUZZ)
endif
if WITH_PGSQL
ALL_BENCH += $(PGSQL_BENCH)
DRIVER_TESTS += $(PGSQL_TESTS)
DRIVER_FUZZ += $(PGSQL_FUZZ)
endif
if WITH_MYSQL
ALL_BENCH += $(MYSQL_BENCH)
DRIVER_TESTS += $(MYSQL_TESTS)
DRIVER_FUZZ += $(MYSQL_FUZZ)
endif
# ./dev test names the programs that the selected tests use.
test-programs: $(SELECTED)
fuzz-programs: $(FUZZ_TARGETS) $(DRIVER_FUZZ)
bench: $(ALL_BENCH)
example-programs: $(EXAMPLE_LIST)
.PHONY: test-programs fuzz-programs bench example-programs

check_LTLIBRARIES = tests/libreplay.la
check_PROGRAMS = $(FUZZ_TARGETS) $(DRIVER_FUZZ)
tests_libreplay_la_SOURCES = tests/fuzz/replay.c

# The audit (tests/support/audit/audit.h) uses the constants, SQL fragments and Lua functions of the drivers.
check_LTLIBRARIES += tests/libaudit.la
tests_libaudit_la_SOURCES = $(AUDIT_C)
tests_libaudit_la_CPPFLAGS = $(AM_CPPFLAGS) -Iembedded
check_PROGRAMS += tests/support/audit/audit
tests_support_audit_audit_SOURCES = tests/support/audit/main.c
tests_support_audit_audit_LDADD = tests/libaudit.la $(CORE_LIBS)
EMBEDDED_AUDIT = tests/support/audit/queries/sqlite.sql.inc tests/support/audit/queries/pgsql.sql.inc \
    tests/support/audit/queries/mysql.sql.inc tests/support/audit/driver/redis/scripts.inc
$(tests_libaudit_la_OBJECTS): | $(EMBEDDED_SQL) $(EMBEDDED_AUDIT)
tests/support/audit/queries/%.sql.inc: $(srcdir)/tests/support/audit/queries/%.sql $(EMBEDDED_SQL)
	$(AM_V_GEN)EMBED_DRIVER=$* $(SHELL) $(srcdir)/libjobqueue/embed-sql.sh embedded ../tests/support/audit/queries/$*.sql
tests/support/audit/driver/redis/scripts.inc: tests/support/audit/redis.lua $(EMBEDDED_LUA)
	$(AM_V_GEN)$(SHELL) $(srcdir)/libjobqueue/embed-lua.sh tests/support/audit '$(abs_srcdir)/tests/support/audit/redis.lua'

if HAVE_CMOCKA
check_LTLIBRARIES += tests/libharness.la
tests_libharness_la_SOURCES = $(HELPER_C)
tests_libharness_la_LIBADD = tests/libaudit.la
TESTS = $(UNIT_TESTS) $(CONTRACT_TESTS) $(DRIVER_TESTS) $(INTEGRATION_TESTS) $(CLI_TESTS)
check_PROGRAMS += $(TESTS)
endif
AM_TESTS_ENVIRONMENT = : $${JOBQ_SRCDIR='$(abs_srcdir)'} $${JOBQUEUE_BIN='$(abs_builddir)/jobqueue'}; \
    export JOBQ_SRCDIR JOBQUEUE_BIN;

# `make check` runs the C tests. ./dev test adds the bats, pytest and phpt tests by overriding TESTS.
TEST_EXTENSIONS = .bats .phpt .py .store
LOG_COMPILER = $(srcdir)/tests/run-test
BATS_LOG_COMPILER = $(LOG_COMPILER)
PHPT_LOG_COMPILER = $(LOG_COMPILER)
PY_LOG_COMPILER = $(LOG_COMPILER)
STORE_LOG_COMPILER = $(LOG_COMPILER)

CLEANFILES = $(EXTRA_PROGRAMS) $(EMBEDDED_SQL) $(EMBEDDED_LUA) $(EMBEDDED_ASSETS) $(EMBEDDED_AUDIT) $(GENERATED_HELP)
DISTCLEANFILES = .srcdir
EXTRA_DIST = autogen.sh dev .ci README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE composer.json mkdocs.yml sources.am \
    MANIFEST.in pyproject.toml setup.py .clang-format .clang-tidy .npmrc package.json package-lock.json \
    libjobqueue/libjobqueue.sym libjobqueue/embed-sql.sh $(LIBRARY_SQL) libjobqueue/embed-lua.sh $(LIBRARY_LUA) \
    libjobqueue/embed-constants.sh libjobqueue/embed-assets.sh libjobqueue/hardening-flags.sh \
    libjobqueue/homebrew.sh libjobqueue/server/openapi.json

# Copies whole directories. EXTRA_DIST would also include the build directories of the same names.
dist-hook:
	(cd $(srcdir) && tar cf - --exclude='*.o' --exclude='*.lo' --exclude='*.la' --exclude='*.dep' --exclude=.libs \
	    --exclude=.deps --exclude=.dirstamp --exclude=__pycache__ --exclude=node_modules \
	    dashboard debian doc examples integrations php-ext phpt python-ext tests tools) | (cd $(distdir) && tar xf -)
