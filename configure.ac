# SPDX-License-Identifier: MIT
# Configures the library, the jobqueue program and the C tests. The version is read from version.h.
AC_PREREQ([2.71])
AC_INIT([jobqueue],
    m4_esyscmd_s([sed -n 's/^#define JOBQ_VERSION "\(.*\)"/\1/p' libjobqueue/include/jobqueue/version.h]),
    [], [libjobqueue])
AC_CONFIG_SRCDIR([libjobqueue/include/jobqueue/jobqueue.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_MACRO_DIRS([m4])
# make cannot handle a source directory whose name contains a space, so use a symbolic link to it.
AS_CASE([$srcdir], [*[[\ \	]]*],
    [rm -f .srcdir && ln -s "`cd "$srcdir" && pwd`" .srcdir && srcdir=.srcdir])
AM_INIT_AUTOMAKE([foreign no-define subdir-objects tar-ustar -Wall -Wno-portability])
AM_SILENT_RULES([yes])

AC_CHECK_PROGS([jobq_cc], [gcc cc clang])
AS_IF([test -z "$CC$jobq_cc"], [AC_MSG_ERROR([no C compiler was found (Debian: apt-get install build-essential)])])
AC_PROG_CC
AM_PROG_AR
LT_INIT([disable-static])
# The subdirectory in which libtool puts the library's objects.
AS_IF([test "x$enable_shared" = xyes], [JOBQ_OBJDIR=$objdir], [JOBQ_OBJDIR=.])
AC_SUBST([JOBQ_OBJDIR])
PKG_PROG_PKG_CONFIG
AS_IF([test -z "$PKG_CONFIG"],
    [AC_MSG_ERROR([pkg-config is missing, so no library can be found (Debian: apt-get install pkg-config)])])
PKG_INSTALLDIR

# ---- options -----------------------------------------------------------------------------------
AC_ARG_ENABLE([werror], [AS_HELP_STRING([--enable-werror], [treat warnings as errors])],
    [], [enable_werror=no])
AC_ARG_ENABLE([asan],
    [AS_HELP_STRING([--enable-asan], [build with the address and undefined behaviour sanitizers])],
    [], [enable_asan=no])
AC_ARG_ENABLE([tsan], [AS_HELP_STRING([--enable-tsan], [build with the thread sanitizer])],
    [], [enable_tsan=no])
AC_ARG_WITH([sqlite], [AS_HELP_STRING([--without-sqlite], [omit the SQLite driver])],
    [], [with_sqlite=yes])

# ---- dependencies ------------------------------------------------------------------------------
PKG_CONFIG_PATH=`$SHELL $srcdir/libjobqueue/homebrew.sh pkg-config-path`
export PKG_CONFIG_PATH
CPPFLAGS="$CPPFLAGS `$SHELL $srcdir/libjobqueue/homebrew.sh cflags`"

# Debian 12 calls the C library "msgpack", later releases "msgpack-c".
PKG_CHECK_MODULES([MSGPACK], [msgpack-c], [JOBQ_REQUIRES_PRIVATE=msgpack-c],
    [PKG_CHECK_MODULES([MSGPACK], [msgpack >= 3], [JOBQ_REQUIRES_PRIVATE=msgpack],
        [AC_MSG_ERROR([msgpack-c is missing (Debian: apt-get install libmsgpack-dev)])])])
PKG_CHECK_MODULES([CRYPTO], [libcrypto >= 1.1.1], [JOBQ_REQUIRES_PRIVATE="$JOBQ_REQUIRES_PRIVATE libcrypto"],
    [AC_MSG_ERROR([libcrypto of OpenSSL 1.1.1 or later is missing (Debian: apt-get install libssl-dev)])])
JOBQ_DRIVERS=

AS_IF([test "x$with_sqlite" != xno],
    [PKG_CHECK_MODULES([SQLITE], [sqlite3 >= 3.35], [],
        [AC_MSG_ERROR([SQLite 3.35 or later is missing (Debian: apt-get install libsqlite3-dev); --without-sqlite omits the driver])])
     JOBQ_DRIVERS="memory sqlite"
     JOBQ_REQUIRES_PRIVATE="$JOBQ_REQUIRES_PRIVATE sqlite3"
     JOBQ_WITH_SQLITE=1],
    [JOBQ_WITH_SQLITE=0])
# One bit per driver disabled with --without-DRIVER. Error messages distinguish this from a missing library.
JOBQ_LEFT_OUT=0
AS_IF([test "x$with_sqlite" = xno], [JOBQ_LEFT_OUT="$JOBQ_LEFT_OUT|1"])
AM_CONDITIONAL([WITH_SQLITE], [test "$JOBQ_WITH_SQLITE" = 1])

# JOBQ_DRIVER(OPTION, NAME, PREFIX, MODULES, PACKAGES): declares an optional driver and sets JOBQ_WITH_PREFIX.
# The driver is built if its client library is found. --with-OPTION requires it and --without-OPTION omits it.
AC_DEFUN([JOBQ_DRIVER], [
    AC_ARG_WITH([$1], [AS_HELP_STRING([--with-$1], [the $2 driver (needs $5); default: when found])],
        [], [with_$1=auto])
    JOBQ_WITH_$3=0
    AS_IF([test "x$with_$1" != xno],
        [PKG_CHECK_MODULES([$3], [$4], [JOBQ_WITH_$3=1],
            [AS_IF([test "x$with_$1" != xauto],
                [AC_MSG_ERROR([the $2 driver needs $4 (Debian: apt-get install $5); --without-$1 omits the driver])])
             AC_MSG_NOTICE([omitting the $2 driver: it needs $4 (Debian: apt-get install $5)])])])
    AS_IF([test "$JOBQ_WITH_$3" = 1],
        [JOBQ_DRIVERS="$JOBQ_DRIVERS $2"
         JOBQ_REQUIRES_PRIVATE="$JOBQ_REQUIRES_PRIVATE m4_bpatsubst([$4], [ *>= *[0-9.]+])"],
        [$3_CFLAGS=
         $3_LIBS=])
    AC_SUBST([JOBQ_WITH_$3])
    AM_CONDITIONAL([WITH_$3], [test "$JOBQ_WITH_$3" = 1])
])
JOBQ_DRIVER([redis], [redis], [REDIS], [hiredis >= 0.14 openssl >= 1.1.1 zlib >= 1.2], [libhiredis-dev libssl-dev zlib1g-dev])
JOBQ_DRIVER([pgsql], [postgresql], [PGSQL], [libpq >= 14], [libpq-dev])
JOBQ_DRIVER([mysql], [mysql], [MYSQL], [libmariadb >= 3.1], [libmariadb-dev])
AS_IF([test "x$with_redis" = xno], [JOBQ_LEFT_OUT="$JOBQ_LEFT_OUT|2"])
AS_IF([test "x$with_pgsql" = xno], [JOBQ_LEFT_OUT="$JOBQ_LEFT_OUT|4"])
AS_IF([test "x$with_mysql" = xno], [JOBQ_LEFT_OUT="$JOBQ_LEFT_OUT|8"])

PKG_CHECK_MODULES([CMOCKA], [cmocka], [have_cmocka=yes], [have_cmocka=no])
AM_CONDITIONAL([HAVE_CMOCKA], [test "$have_cmocka" = yes])
AM_CONDITIONAL([CROSS_COMPILING], [test "x$cross_compiling" = xyes])

# Apple's linker has no version scripts.
AM_CONDITIONAL([HAVE_VERSION_SCRIPT], [test "x$host_vendor" != xapple])

AC_SEARCH_LIBS([pow], [m])

# The server loads libevent at run time, so only its headers are needed here.
AC_SEARCH_LIBS([dlopen], [dl])
AC_CHECK_HEADER([event2/http.h], [],
    [AC_MSG_NOTICE([omitting the serve command: it needs libevent 2.1 (Debian: apt-get install libevent-dev)])], [ ])

# ---- flags -------------------------------------------------------------------------------------
AX_APPEND_COMPILE_FLAGS([-Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes dnl
    -Wformat=2 -Wvla -Wundef], [JOBQ_CFLAGS])
AS_IF([test "x$enable_werror" = xyes], [JOBQ_CFLAGS="$JOBQ_CFLAGS -Werror"])
AS_IF([test "x$enable_asan" = xyes],
    [JOBQ_SANITIZE="-fsanitize=address,undefined -fno-sanitize-recover=undefined"])
AS_IF([test "x$enable_tsan" = xyes], [JOBQ_SANITIZE="-fsanitize=thread"])
AS_IF([test -n "$JOBQ_SANITIZE"],
    [JOBQ_CFLAGS="$JOBQ_CFLAGS $JOBQ_SANITIZE -fno-omit-frame-pointer"],
    [jobq_hardening="$SHELL $srcdir/libjobqueue/hardening-flags.sh"
     JOBQ_CFLAGS="$JOBQ_CFLAGS `$jobq_hardening compile $CC $CPPFLAGS $CFLAGS`"
     JOBQ_LDFLAGS=`$jobq_hardening link $CC $CFLAGS $LDFLAGS`])

AC_SUBST([JOBQ_CFLAGS])
AC_SUBST([JOBQ_LDFLAGS])
AC_SUBST([JOBQ_SANITIZE])
AC_SUBST([JOBQ_DRIVERS])
AC_SUBST([JOBQ_REQUIRES_PRIVATE])
AC_SUBST([JOBQ_WITH_SQLITE])
AC_SUBST([JOBQ_LEFT_OUT])

AC_CONFIG_FILES([Makefile libjobqueue.pc])
AC_OUTPUT
AC_MSG_NOTICE([jobqueue $PACKAGE_VERSION, drivers: $JOBQ_DRIVERS, tests: $have_cmocka])
