# SPDX-License-Identifier: MIT
# Tests the deployment files in examples/deploy. Each test extracts the commands from a file and
# runs them, with the system paths redirected to a temporary directory.
# bats file_tags=slow
load ../../helpers

DEPLOY=$ROOT/examples/deploy
GRACEFUL_STOP='^Stopping: shutdown requested'

setup() {
    APP=$BATS_TEST_TMPDIR
    cd "$APP"
    mkdir run
    export JOBQUEUE_DSN=sqlite:$APP/queue.db
    # supervisord and systemd would split a path that contains spaces.
    ln -s "$(realpath "$JOBQUEUE_BIN")" jobqueue
    # Add a job that runs until the file "finish" exists.
    sed 's/^case .* in$/&\nslow.job) echo "slow.job started"; until [ -e finish ]; do sleep 0.05; done ;;/' \
        "$DEPLOY/handle-job" >handle-job
    chmod +x handle-job
    deploy_release 1
}

# deploy_release NAME: points the link "current" to a new release, whose jobs print its directory.
deploy_release() {
    mkdir -p "releases/$1"
    sed 's/^set -eu$/&\necho "$JOBQUEUE_NAME runs in $(pwd -P)"/' handle-job >"releases/$1/handle-job"
    chmod +x "releases/$1/handle-job"
    ln -sfn "releases/$1" current
}

teardown() {
    [ -n "${background:-}" ] || return 0
    kill "$background"
    wait "$background" || true
}

# deploy_file NAME: prints the file with continuation lines joined and system paths replaced.
deploy_file() {
    sed -e ':a;/\\$/{N;s/\\\n */ /;ba}' \
        -e "s#/usr/bin/jobqueue#$APP/jobqueue#g; s#/srv/app#$APP#g; s#/run/jobqueue#$APP/run#g; s#/var/log/jobqueue.log#$APP/log#" \
        "$DEPLOY/$1"
}

unit_setting() { deploy_file jobqueue-worker.service | sed -n "s/^$1=//p"; }

# number_after PREFIX FILE: prints the first number that directly follows PREFIX in the file.
number_after() { grep -om 1 -e "$1[0-9][0-9]*" "$DEPLOY/$2" | head -n 1 | tr -dc 0-9; }

# assert_stop_timeout FILE PREFIX: the stop timeout covers --drain (time for running jobs to finish),
# --timeout-grace (time for interrupted jobs to end) and 10 s for a slow store.
assert_stop_timeout() {
    [ "$(number_after "$2" "$1")" -ge $(($(number_after --drain= "$1") + $(number_after --timeout-grace= "$1") + 10)) ]
}

@test "each service manager waits long enough for a graceful shutdown (rules H1, I1)" {
    assert_stop_timeout jobqueue-worker.service TimeoutStopSec=
    assert_stop_timeout supervisord.conf stopwaitsecs=
    assert_stop_timeout kubernetes.yaml 'terminationGracePeriodSeconds: '
    assert_stop_timeout Dockerfile 'stop-timeout '
}

@test "handle-job fails a job with an unknown name (rules D1, D2)" {
    ./jobqueue push mail.send '{"to":"a@example.com"}'
    ./jobqueue push no.such.job --id=unknown-1 --tries=1
    run ./jobqueue work --exec="$APP/handle-job" --stop-when-empty
    output_matches 'sending \{"to"'
    run -0 ./jobqueue show unknown-1
    output_matches 'unknown job name: no.such.job'
}

# Prints every jobqueue command line that the deployment files contain.
command_lines() {
    for file in crontab jobqueue-worker.service supervisord.conf; do
        deploy_file $file | grep -v '^[;#]' | grep -o 'jobqueue \(work\|status\|workers\) [^>|)]*'
    done
    sed -n 's/^\(CMD\|HEALTHCHECK .* CMD\) //p' "$DEPLOY/Dockerfile" | tr -d '[]",' | sed 's/^work/jobqueue work/'
    echo "jobqueue work $(sed -n 's/^ *- \(--[^ ]*\)$/\1/p' "$DEPLOY/kubernetes.yaml" | xargs)"
    sed -n 's/.*command: \[\(jobqueue.*\)\]}.*/\1/p' "$DEPLOY/kubernetes.yaml" | tr -d ,
}

@test "every option that the files use exists" {
    checked=0
    while read -r _ command arguments; do
        run -0 ./jobqueue help "$command"
        for option in $(grep -o -e '--[a-z-]*' <<<"$arguments"); do
            output_matches "^  $option\b"
            checked=$((checked + 1))
        done
    done < <(command_lines)
    [ "$checked" -gt 30 ]
}

# ---- systemd ----

@test "systemd: the unit is valid" {
    deploy_file jobqueue-worker.service >jobqueue-worker.service
    command -v systemd-analyze
    run systemd-analyze verify --man=no "$APP/jobqueue-worker.service"
    # Findings about the system's other units do not matter.
    [[ $output != *jobqueue-worker* ]]
}

@test "systemd: the unit's command runs a job and removes its ready file (rule G5)" {
    ./jobqueue push mail.send '{"from":"unit"}' --queue=high
    run -0 timeout 60 $(unit_setting ExecStart) --stop-when-empty
    output_matches 'sending \{"from":"unit"'
    [ ! -e run/ready ]
}

@test "systemd: the worker reports that it is ready, alive and stopping" {
    [ "$(unit_setting Type)" = notify ]
    [ "$(unit_setting KillMode)" = mixed ]
    [ "$(unit_setting WatchdogSec)" -ge 10 ]
    ./jobqueue push mail.send '{"from":"notify"}' --queue=high
    run -0 timeout 120 "$PYTHON" "$BATS_TEST_DIRNAME/service_manager.py" run/ready $(unit_setting ExecStart)
    output_matches 'sending \{"from":"notify"'
    output_matches "$GRACEFUL_STOP"
}

# ---- supervisord ----

supervisorctl() { command supervisorctl -c "$APP/supervisord.conf" "$@"; }
worker_is() { supervisorctl status | grep -qE "^jobqueue .*($1)"; }
graceful_stops() { grep -c "$GRACEFUL_STOP" log; }
worker_has_started() { grep -qs "^Worker .*:$(supervisorctl pid jobqueue):" log; }

# worker_replaced PID: succeeds if the worker is running with another process id.
worker_replaced() { [[ $(supervisorctl pid jobqueue) != @(|0|$1) ]] && worker_has_started; }

start_supervisord() {
    cat >supervisord.conf <<END
[unix_http_server]
file=$APP/socket
[supervisord]
logfile=$APP/supervisord.log
pidfile=$APP/supervisord.pid
nodaemon=true
[rpcinterface:supervisor]
supervisor.rpcinterface_factory=supervisor.rpcinterface:make_main_rpcinterface
[supervisorctl]
serverurl=unix://$APP/socket
$(deploy_file supervisord.conf | sed "s/^user=.*/user=$(id -un)/")
END
    supervisord -c "$APP/supervisord.conf" >supervisord.out 2>&1 3>&- &
    background=$!
    retry_until worker_has_started
}

@test "supervisord: after a restart, the new release takes jobs while an old job finishes (rule L4)" {
    start_supervisord
    pid=$(supervisorctl pid jobqueue)
    ./jobqueue push slow.job --id=slow-1 --queue=high
    retry_until grep -q 'slow.job started' log

    deploy_release 2
    ./jobqueue restart
    ./jobqueue push mail.send
    retry_until grep -q 'mail.send runs in .*/releases/2' log
    deploy_release 3
    ./jobqueue restart
    retry_until grep -q '^Stopping: restart requested' log
    ./jobqueue push mail.send
    retry_until grep -q 'mail.send runs in .*/releases/3' log

    [ "$(supervisorctl pid jobqueue)" = "$pid" ]
    touch releases/1/finish
    retry_until grep -q 'Processed: slow.job slow-1' log
    retry_until worker_replaced "$pid"
    supervisorctl stop jobqueue
    grep -q 'stopped: jobqueue (exit status 0)' supervisord.log
    run ! grep -E 'warning|error' log
}

@test "supervisord: restart, reload and stop shut the worker down gracefully (rule H1)" {
    start_supervisord
    for command in 'restart jobqueue' reload; do
        pid=$(supervisorctl pid jobqueue)
        supervisorctl $command
        retry_until worker_replaced "$pid"
    done
    [ "$(graceful_stops)" = 2 ]

    supervisorctl stop jobqueue
    worker_is STOPPED
    [ "$(graceful_stops)" = 3 ]
    tail -n 1 log | grep -q '^Ran '
}

@test "supervisord: a killed worker is restarted, and so is a misconfigured one" {
    start_supervisord
    pid=$(supervisorctl pid jobqueue)
    kill -KILL "$pid"
    retry_until worker_replaced "$pid"

    sed -i 's/--timeout-grace=/--timeout-grac=/' supervisord.conf
    supervisorctl update
    retry_until awk '/exit status 2/ { n++ } END { exit n <= 5 }' supervisord.log
    grep -q 'did you mean --timeout-grace' log
}

# ---- cron ----

# cron_job COMMAND: runs the crontab line for that jobqueue command in cron's default environment.
cron_job() (
    command=$(deploy_file crontab | grep -e " $1 " | cut -d' ' -f6-)
    cd /
    env -i HOME=/ SHELL=/bin/sh PATH=/usr/bin:/bin LD_LIBRARY_PATH="${LD_LIBRARY_PATH:-}" JOBQUEUE_DSN="$JOBQUEUE_DSN" \
        timeout 60 /bin/sh -c "$command"
)

@test "cron: the worker runs the waiting jobs and exits before the next one starts" {
    [ "$(number_after --max-time= crontab)" -lt 60 ]
    ./jobqueue push mail.send '{"by":"cron"}'
    cron_job work
    grep -q 'sending {"by":"cron"}' jobs.log
    grep -q '^Stopping: the queues are empty' jobs.log
}

@test "cron: the monitor prints only when a threshold is exceeded" {
    for queue in high default; do ./jobqueue push mail.send --queue=$queue; done
    cron_job work
    run cron_job status
    [ -z "$output" ]
    ./jobqueue push no.such.job --queue=high --tries=1
    cron_job work
    run cron_job status
    output_matches 'queue "high": 1 job died'
}

# ---- containers ----

# ./dev matrix route-docker-command builds and runs the image.
@test "Docker: the container's command runs a job" {
    mapfile -t arguments < <(deploy_file Dockerfile | sed -n 's/^CMD //p' | tr -d '[]' | sed 's/", *"/\n/g; s/"//g')
    ./jobqueue push mail.send '{"from":"docker"}' --queue=high
    run -0 timeout 60 ./jobqueue "${arguments[@]}" --stop-when-empty
    output_matches '"event":"processed"'
}

@test "Docker: a worker that runs as PID 1 reaps orphaned processes" {
    unshare --pid --fork --mount-proc true || skip "cannot create a PID namespace"
    write_script "$APP/leave-orphan" \
        'orphan=$(sleep 0.2 >/dev/null & echo $!)' \
        'while [ -e "/proc/$orphan" ]; do sleep 0.05; done'
    ./jobqueue push orphan --tries=1
    run -0 timeout 60 unshare --pid --fork --mount-proc ./jobqueue work --exec="$APP/leave-orphan" --stop-when-empty
    output_matches 'Processed: orphan'
}

# manifest_command args|startupProbe|readinessProbe: prints that command of the manifest, one argument per line.
manifest_command() {
    deploy_file kubernetes.yaml | "$PYTHON" -c '
import sys, yaml
container = yaml.safe_load(sys.stdin)["spec"]["template"]["spec"]["containers"][0]
print(*(container["args"] if sys.argv[1] == "args" else container[sys.argv[1]]["exec"]["command"]), sep="\n")' "$1"
}

@test "Kubernetes: the pod is ready only while the worker accepts jobs (rule G5)" {
    mapfile -t arguments < <(manifest_command args)
    mapfile -t startup < <(manifest_command startupProbe)
    mapfile -t readiness < <(manifest_command readinessProbe)
    run ! "${readiness[@]}"

    ./jobqueue "${arguments[@]}" >log 2>&1 3>&- &
    background=$!
    retry_until "${readiness[@]}"
    PATH=$APP:$PATH "${startup[@]}"
    kill -TERM "$background"
    wait "$background"
    background=
    run ! "${readiness[@]}"
}
