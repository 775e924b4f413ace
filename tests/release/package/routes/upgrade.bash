# SPDX-License-Identifier: MIT
# Part of follow-route: runs the commands of doc/operations/upgrading.md while a worker runs a job.
# There is only one release, so the commands install the same version again.
# shellcheck shell=bash disable=SC2154,SC2016 # follow-route sets the variables; the root's shell expands the commands

# start_worker php|python|c: starts a worker, and waits until it runs a job that lasts until finish_job.
# Sets $worker to its process id, and $program to the command that manages its queue.
start_worker() {
    local options=()
    rm -rf "$home/upgrade"
    "${user[@]}" mkdir /home/user/upgrade
    cp "$tree"/tests/release/package/routes/{long-job,worker.php,worker.py} "$home/upgrade/"
    program=("${user[@]}" env --chdir=/home/user/upgrade JOBQUEUE_DSN=sqlite:queue.db)
    case $1 in
        php) program+=(php worker.php) ;;
        python) program+=(/home/user/venv/bin/python -m jobqueue) options=(--app=worker:worker) ;;
        c) program+=(jobqueue) options=(--exec=./long-job) ;;
    esac
    "${program[@]}" push long --id=during --track --tries=1
    "${program[@]}" work --processes=2 --timeout=3600 "${options[@]}" &
    worker=$!
    timeout 60 sh -c 'until [ -e "$0" ]; do sleep 0.1; done' "$home/upgrade/started" || fail 'the job did not start'
}

finish_job() { touch "$home/upgrade/finish"; }

# check_upgrade php|python|c: the worker finishes its job, runs another one, and stops cleanly
check_upgrade() {
    start_worker "$1"
    follow "$tree/doc/operations/upgrading.md"
    grep -E '(jobqueue|_core\.abi3)\.so.* \(deleted\)$' "/proc/$worker/maps" ||
        fail 'the upgrade did not replace the file that the worker has loaded'
    finish_job
    "${program[@]}" wait during --timeout=60
    "${program[@]}" push long --id=after --track --tries=1
    "${program[@]}" wait after --timeout=60
    kill "$worker"
    wait "$worker" || fail "the worker exited with $? after the upgrade"
}

check_apt_upgrade() {
    echo 'APT::Get::ReInstall "true";' >"$root/etc/apt/apt.conf.d/reinstall"
    check_upgrade "$1"
}

# The control: writing into the loaded module, as `pecl upgrade` does, crashes the same worker.
check_overwriting_crashes() {
    local status=0
    start_worker php
    cp "$home/module/jobqueue.so" "$root"/usr/lib/php/*/jobqueue.so
    finish_job
    kill "$worker" || true
    wait "$worker" || status=$?
    case $(kill -l "$status") in
        SEGV | BUS) echo 'as expected, overwriting the module crashed the worker' ;;
        *) fail "the worker exited with $status after its module was overwritten, so this test cannot detect an unsafe upgrade" ;;
    esac
}
