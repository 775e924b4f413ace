#!/bin/sh
# SPDX-License-Identifier: MIT
# Usage: hardening-flags.sh compile|link COMPILER [FLAG...]
#
# Prints the hardening flags that the compiler supports, for compiling or for linking. The library
# and both extensions are built with them. FLAG... are the other flags of the build.
set -eu
stage=$1
shift
# _FORTIFY_SOURCE conflicts with the sanitizers, which make stricter checks of their own.
case " $* " in *" -fsanitize="*) exit 0 ;; esac

directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
echo 'int main(void) { return 0; }' >"$directory/empty.c"
# _FORTIFY_SOURCE requires optimization. A level that the distribution has chosen is kept.
cat - "$directory/empty.c" >"$directory/fortify.c" <<'END'
#if !defined __OPTIMIZE__ || (defined _FORTIFY_SOURCE && _FORTIFY_SOURCE >= 2)
#error
#endif
END

builds() { "$@" -o "$directory/program" >/dev/null 2>&1; }

flags=
case $stage in
    compile)
        candidates='-fstack-protector-strong -fstack-clash-protection -fcf-protection'
        if builds "$@" "$directory/fortify.c"; then flags='-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2'; fi
        ;;
    link) candidates='-Wl,-z,relro -Wl,-z,now' ;;
    *)
        echo "hardening-flags.sh: unknown stage \"$stage\" (allowed: compile, link)" >&2
        exit 2
        ;;
esac
for flag in $candidates; do
    # Clang only warns about a flag that the target lacks.
    if builds "$@" -Werror "$flag" "$directory/empty.c"; then flags="${flags:+$flags }$flag"; fi
done
printf '%s\n' "$flags"
