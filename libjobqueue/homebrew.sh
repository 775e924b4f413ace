#!/bin/sh
# SPDX-License-Identifier: MIT
# Usage: homebrew.sh pkg-config-path|cflags
#
# Prints the PKG_CONFIG_PATH or the compiler flags that find Homebrew's libraries on macOS. Homebrew
# does not link some of them into its prefix, and on Apple silicon the compiler does not search that
# prefix. The user's own paths come first. On other systems, nothing is added.
set -eu
path=${PKG_CONFIG_PATH:-}
cflags=
if [ "$(uname -s)" = Darwin ] && prefix=$(brew --prefix 2>/dev/null); then
    for formula in sqlite libpq mariadb-connector-c openssl@3 zlib; do
        path=${path:+$path:}$prefix/opt/$formula/lib/pkgconfig
    done
    cflags=-idirafter$prefix/include
fi
if [ "$1" = cflags ]; then printf '%s\n' "$cflags"; else printf '%s\n' "$path"; fi
