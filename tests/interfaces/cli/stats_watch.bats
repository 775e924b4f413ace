# SPDX-License-Identifier: MIT
#
# The interactive "stats --watch", run inside tmux. Test names that start with a single letter refer
# to that key.

load helpers

# Starts top with a ready job in the queue alpha, and a delayed and a dead job in beta.
start_top() {
    require_command tmux
    push a --queue=alpha
    push b --queue=beta --tries=1
    push c --queue=beta --delay=60
    run_worker false --queue=beta
    terminal new-session -d -x 100 -y 24 \
        "'$JOBQUEUE_BIN' stats --watch --interval=0.2 --no-color; echo exited \$?; stty -a; sleep 60"
    wait_for_screen '> *alpha *1 *0 *0 *0 *0 .* no worker$'
}

press() {
    terminal send-keys "$@"
}

@test "the view needs a terminal and has no JSON output" {
    assert_usage_error 'needs a terminal' stats --watch
    assert_usage_error 'takes no' stats --watch --json
}

@test "the view shows job counts and capacities, and refreshes them (rule B4)" {
    start_top
    wait_for_screen 'p: pause or resume'
    wait_for_screen '^ *beta *0 *1 *0 *0 *1 *- .* no worker$'
    jobqueue capacity alpha 77
    wait_for_screen '> *alpha *1 *0 *0 *0 *0 *77 '
    push a --queue=alpha
    wait_for_screen '> *alpha *2 '
}

@test "the view shows workers and their reserved jobs" {
    start_top
    push a --queue=alpha
    write_blocking_script handler
    start_jobqueue work --exec=./handler --queue=alpha --processes=2 --max-jobs=2
    wait_for_screen "^ *2 .*:$PID:"
    wait_for_screen '> *alpha *0 *0 *0 *2 '
    touch proceed
    wait_for_exit 0
}

@test "p pauses and resumes the selected queue (rule L1)" {
    start_top
    press p
    wait_for_screen '> *alpha .* paused$'
    wait_for_screen '^alpha: paused'
    assert_stats alpha '"paused":true'
    press p
    wait_for_screen '^alpha: resumed'
}

@test "a pauses and resumes all queues" {
    start_top
    press a
    wait_for_screen '^all queues: paused'
    wait_for_screen '^ *beta .* paused$'
    press a
    wait_for_screen '^all queues: resumed'
}

@test "r retries the dead jobs of the selected queue after confirmation (rule F4)" {
    start_top
    press Down
    wait_for_screen '> *beta'
    press Down r # the selection stays on the last queue
    wait_for_screen '^Retry all dead jobs of beta?'
    press n
    wait_for_screen '^nothing was retried'
    press r
    wait_for_screen '^Retry all dead'
    press y
    wait_for_screen '^beta: 1 retried'
    wait_for_screen '> *beta *1 *1 *0 *0 *0 '
    press k
    wait_for_screen '> *alpha'
}

@test "the view adapts to a small terminal, and q restores the screen" {
    start_top
    terminal resize-window -x 60 -y 10
    wait_for_screen '> *alpha'
    terminal resize-window -x 100 -y 24
    press q
    wait_for_screen '^exited 0'
    capture 1 screen_shows alpha
}

@test "Ctrl-C exits with 0 and restores the terminal settings" {
    start_top
    press C-c
    wait_for_screen '^exited 0'
    wait_for_screen '[^-]icanon'
}

@test "the view reports an outage without the password, and recovers (rules K2, P2)" {
    require_command tmux
    start_server redis --durable -- --requirepass s3cret
    JOBQUEUE_DSN=redis://:s3cret@${JOBQUEUE_DSN#*://}
    push a --queue=mail
    terminal new-session -d -x 200 -y 24 \
        "'$JOBQUEUE_BIN' stats --watch --interval=0.1 --no-color --dsn='$JOBQUEUE_DSN'"
    wait_for_screen '> *mail *1 '
    "$SERVER" stop "$SERVER_DIR"
    wait_for_screen '^error: redis'
    capture 1 screen_shows s3cret
    "$SERVER" restart "$SERVER_DIR" 3>&-
    push a --queue=mail
    wait_for_screen '> *mail *2 '
}
