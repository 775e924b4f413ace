# SPDX-License-Identifier: MIT
# The files for ./dev matrix route-musl: a Python for musl, and a wheel that it builds from the source distribution.
# Debian has no musl builds of these programs, so they are compiled from its source packages. The wheel has only the SQLite
# driver. The release's musllinux wheel is built on Alpine by tools/package/wheel, which this does not test.
# shellcheck shell=bash

# musl_compiler PREFIX: writes PREFIX/bin/cc, which is musl-gcc without the glibc directories that Python's build adds
musl_compiler() {
    mkdir -p "$1"/{bin,include,lib/pkgconfig}
    ln -sf /usr/include/{linux,asm-generic,sqlite3.h,msgpack,msgpack.h} "/usr/include/$(cc -print-multiarch)/asm" "$1/include/"
    cat >"$1/bin/cc" <<END
#!/bin/sh
for argument; do
    shift
    case \$argument in
        *-print-multiarch) exit ;;
        -[IL]/usr/*) ;;
        *) set -- "\$@" "\$argument" ;;
    esac
done
exec musl-gcc -fPIC -isystem "$1/include" -L"$1/lib" "\$@"
END
    chmod +x "$1/bin/cc"
}

# musl_install PREFIX PACKAGE OPTION...: compiles and installs a Debian source package
musl_install() (
    local prefix=$1 directory=$1.build/$2
    upstream_source "$directory" "$2" && cd "$directory/source" && { [ -e configure ] || ./autogen.sh; } &&
        CC=$prefix/bin/cc CFLAGS=-O0 ./configure --prefix="$prefix" "${@:3}" && make -j"$(nproc)" &&
        make install COMPILEALL_OPTS=--help # Python's installation would spend a minute compiling its library.
)

# musl_python PREFIX: builds Python and libevent
musl_python() {
    musl_compiler "$1" && musl_install "$1" zlib --static &&
        musl_install "$1" libevent --disable-{openssl,shared,samples,libevent-regress} &&
        musl_install "$1" python3.11 --disable-test-modules --without-ensurepip
}

# musl_libraries PREFIX: builds msgpack-c, and adapts Debian's static SQLite, which uses glibc's names for three functions.
# The parts of its static libcrypto that we use need only __vfprintf_chk, which they call just before they abort.
musl_libraries() (
    upstream_source "$1.build/msgpack" msgpack-c && cd "$1.build/msgpack" && "$1/bin/cc" -c source/src/*.c &&
        ar rcs "$1/lib/libmsgpackc.a" ./*.o &&
        objcopy --redefine-sym={fcntl64=fcntl,__memcpy_chk=memcpy,__memset_chk=memset} \
            "/usr/lib/$(cc -print-multiarch)/libsqlite3.a" "$1/lib/libsqlite3.a" &&
        objcopy --redefine-sym=__vfprintf_chk=abort "/usr/lib/$(cc -print-multiarch)/libcrypto.a" "$1/lib/libcrypto.a" &&
        cp -R /usr/include/{,"$(cc -print-multiarch)"/}openssl "$1/include/" || return
    printf '%s\n' Name: Description: 'Version: 4' 'Libs: -lmsgpackc' >"$1/lib/pkgconfig/msgpack.pc"
    printf '%s\n' Name: Description: 'Version: 3.40' 'Libs: -lsqlite3 -Wl,--exclude-libs=ALL' >"$1/lib/pkgconfig/sqlite3.pc"
    printf '%s\n' Name: Description: 'Version: 3' 'Libs: -lcrypto' >"$1/lib/pkgconfig/libcrypto.pc"
)

# musl_wheel DIRECTORY: writes the wheel and python.tar into the directory. The host's Python runs setup.py, because the
# other one has no ctypes, which the wheel package needs.
musl_wheel() (
    local prefix=$BUILD/routes/musl stage=$BUILD/routes/musl.build/jobqueue
    need_packages musl
    export PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig
    [[ -e $prefix/bin/python3 && -e $prefix/lib/libevent.a ]] || musl_python "$prefix" || return
    [ -e "$PKG_CONFIG_LIBDIR/libcrypto.pc" ] || musl_libraries "$prefix" || return
    rm -rf "$stage" && "$ROOT/tools/package/python" "$stage" --sdist && cd "$stage" && tar xzf ./*.tar.gz --strip-components=1 &&
        CC=$prefix/bin/cc CFLAGS="${CFLAGS:-} -I$prefix/include/python3.11" JOBQUEUE_BUNDLED_CLIENTS=1 \
            "$PYTHON" setup.py bdist_wheel -d "$1" &&
        tar cf "$1/python.tar" -C "$prefix" --exclude='config-*' bin/python3{,.11} lib/python3.11
)
