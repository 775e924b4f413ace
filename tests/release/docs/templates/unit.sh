# SPDX-License-Identifier: MIT
# unit.sh FILE: fails if systemd reports an error in a unit file from the documentation.
# Missing programs are ignored.
command -v systemd-analyze >/dev/null || { echo "systemd-analyze is not installed"; exit 1; }
errors=$(systemd-analyze verify "$1" 2>&1 | grep "${1##*/}:[0-9]*: ") || exit 0
echo "$errors"
exit 1
