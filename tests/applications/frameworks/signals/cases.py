# SPDX-License-Identifier: MIT
"""What a running job experiences of Unix signals, shutdown and revocation.

A case starts a worker with one job, and performs its steps while that job runs:

    TERM         signals the main process, as Docker and Kubernetes do
    TERM group   signals its process group, as Ctrl-C and supervisord's stopasgroup do
    TERM all     signals every process, as systemd does by default
    TERM others  is the second half of that, for cases in which the timing matters

Other steps are methods of the runners. An outcome has the application's notes, the job's state and
the worker's exit status, which is negative after death by a signal.
"""
from typing import NamedTuple


class Case(NamedTuple):
    frameworks: str
    job: str  # followed by the worker's options and variables
    steps: str
    stock: tuple  # the outcome under the framework's worker
    ours: tuple | None = None  # only if it differs
    why: str | None = None


RUNNING = None
OWN_GROUP = "Each child has its own process group, so that a timeout can end its subprocesses."
REPLACES = "The pool replaces the child, as a process manager would replace the stock worker."
CONTROLS = "This signal controls the pool (rules H1 and H2), instead of killing it."
MASTER_STOPS = "A job's handler cannot replace the master's, so the stop request is not lost."

# fmt: off
CASES = [
    # Laravel
    Case("laravel", "sleep", "TERM, linger", ("woke, finished", "done", 0)),
    Case("laravel", "sleep", "QUIT", ("woke, finished", "done", 0)),
    Case("laravel", "watch", "TERM all", ("shouldQuit, finished", "done", 0)),
    Case("laravel", "wait", "TERM, TERM", ("finished", "done", 0)),
    Case("laravel", "wait", "INT group, INT group", ("finished", "done", 0)),
    Case("laravel", "sleep", "USR2", ("woke, finished", "done", RUNNING)),
    Case("laravel", "trap", "USR1", ("trapped USR1, finished", "done", RUNNING)),
    Case("laravel", "command", "TERM", ("trapped TERM, finished", "done", 0)),
    Case("laravel", "sleep --timeout=0", "artisan queue:restart, linger",
         ("", "queued", RUNNING)),
    Case("laravel", "subprocess MASKS=1", "TERM",
         ("PIPE IGNORE, finished, subprocess finished", "done", 0)),
    Case("laravel", "subprocess", "TERM all", ("finished", "done", 0)),
    Case("laravel", "subprocess", "KILL group", ("", "queued", -9)),
    Case("laravel12", "wait EVENTS=1", "TERM", ("finished, WorkerStopping interrupted", "done", 0)),
    Case("laravel13", "wait EVENTS=1", "USR2, CONT, TERM",
         ("WorkerPausing, WorkerResuming, WorkerInterrupted, finished, WorkerStopping interrupted",
          "done", 0)),
    Case("laravel13", "interruptible", "TERM, INT group",
         ("interrupted TERM, interrupted INT, finished", "done", 0)),
    Case("laravel13", "interruptible", "TERM, TERM others",
         ("interrupted TERM, finished", "done", 0),
         ("interrupted TERM, interrupted TERM, finished", "done", 0),
         "PHP does not name the sender, so a child cannot tell the master's copy from systemd's."),
    Case("laravel13", "interruptible --timeout=2", "", ("interrupted ALRM", "failed", -9),
         ("interrupted ALRM", "failed", RUNNING), REPLACES),
    Case("laravel", "sleep --timeout=2 EVENTS=1", "",
         ("JobTimedOut, WorkerStopping timed_out", "failed", -9),
         ("JobTimedOut, WorkerStopping timed_out", "failed", RUNNING), REPLACES),
    Case("laravel", "quit", "", ("finished", "done", 0), ("finished", "done", RUNNING), REPLACES),
    Case("laravel", "subprocess", "TERM group", ("finished", "done", 0),
         ("finished, subprocess finished", "done", 0), OWN_GROUP),
    Case("laravel", "wait", "HUP, TERM", ("", "queued", -1), ("finished", "done", 0), CONTROLS),
    Case("laravel", "wait", "USR1", ("", "queued", -10), ("finished", "done", RUNNING), CONTROLS),
    Case("laravel", "trap", "TERM", ("trapped TERM, finished", "done", RUNNING),
         ("trapped TERM, finished", "done", 0), MASTER_STOPS),
    Case("laravel", "trap --timeout=2", "", ("trapped ALRM, finished", "done", RUNNING),
         ("", "failed", RUNNING),
         "The master enforces timeouts, so that they also end blocking calls."),

    # Symfony. The environment "signals" has USR1, USR2, HUP and WINCH in stop_worker_on_signals.
    Case("symfony", "sleep EVENTS=1", "TERM, linger",
         ("event TERM, woke, finished, WorkerStopped", "done", 0)),
    Case("symfony", "sleep EVENTS=1", "QUIT",
         ("event QUIT, woke, finished, WorkerStopped", "done", 0)),
    Case("symfony", "wait EVENTS=1", "INT group, INT group",
         ("event INT, event INT, finished, WorkerStopped", "done", 0)),
    Case("symfony", "sleep TRANSPORTS=async+doctrine", "TERM, TERM", ("woke, finished", "done", 0)),
    Case("symfony", "command", "TERM", ("trapped TERM, finished", "done", 0)),
    Case("symfony", "trap", "USR1", ("trapped USR1, finished", "done", RUNNING)),
    Case("symfony", "alarm", "", ("trapped ALRM, finished", "done", RUNNING)),
    Case("symfony", "wait", "ALRM all", ("finished", "done", RUNNING)),
    Case("symfony", "quit", "", ("finished", "done", 0)),
    Case("symfony", "wait EVENTS=1", "console messenger:stop-workers",
         ("finished, WorkerStopped", "done", 0)),
    Case("symfony", "sleep TEST_ENVIRONMENT=signals", "USR1", ("woke, finished", "done", 0)),
    Case("symfony", "sleep TEST_ENVIRONMENT=signals TRANSPORTS=async+doctrine", "USR1",
         ("woke, finished", "done", 0), ("woke, finished", "done", RUNNING),
         "The supervisor starts a pool again that has stopped itself (rule W6)."),
    Case("symfony", "wait TEST_ENVIRONMENT=signals", "open_gate, until finished, USR2",
         ("finished", "done", 0)),
    Case("symfony", "wait TEST_ENVIRONMENT=signals", "HUP", ("finished", "done", 0)),
    Case("symfony", "subprocess MASKS=1", "TERM",
         ("PIPE IGNORE, finished, subprocess finished", "done", 0)),
    Case("symfony", "subprocess", "TERM all", ("finished", "done", 0)),
    Case("symfony", "subprocess", "KILL group", ("", "queued", -9)),
    Case("symfony", "subprocess", "TERM group", ("finished", "done", 0),
         ("finished, subprocess finished", "done", 0), OWN_GROUP),
    Case("symfony", "wait", "HUP", ("", "queued", -1), ("finished", "done", 0), CONTROLS),
    Case("symfony", "wait", "USR1", ("", "queued", 0), ("finished", "done", RUNNING), CONTROLS),
    Case("symfony", "wait", "USR2", ("", "queued", 0), ("finished", "done", RUNNING), CONTROLS),
    Case("symfony", "trap", "TERM", ("trapped TERM, finished", "done", RUNNING),
         ("trapped TERM, finished", "done", 0), MASTER_STOPS),
    Case("symfony", "sleep --keepalive=3", "linger", ("woke, finished", "done", RUNNING),
         ("", "queued", RUNNING), "The dispatcher renews the lease, so no alarm is needed."),
    Case("symfony", "wait TEST_ENVIRONMENT=signals", "WINCH", ("finished", "done", 0),
         ("finished", "done", RUNNING), "The master handles a fixed set of signals, and warns."),

    # Celery: shutdown
    Case("celery", "trap", "TERM, TERM, linger",
         ("Warm SIGTERM, Warm SIGTERM, finished", "SUCCESS", 0)),
    Case("celery", "trap", "TERM all", ("Warm SIGTERM, trapped TERM, finished", "SUCCESS", 0)),
    Case("celery", "wait", "INT group", ("Warm SIGINT, finished", "SUCCESS", 1)),
    Case("celery", "wait ACKS_LATE=1", "INT group, INT group",
         ("Warm SIGINT, Cold SIGINT, SystemExit", "PENDING", 1)),
    Case("celery", "wait ACKS_LATE=1", "QUIT", ("Cold SIGQUIT, SystemExit", "PENDING", 0)),
    Case("celery", "wait", "QUIT", ("Cold SIGQUIT, SystemExit", "RETRY", 0),
         ("Cold SIGQUIT, SystemExit", "PENDING", 0),
         "Celery never retries it. Our next worker reports the dead job as WorkerLostError."),
    Case("celery", "wait ACKS_LATE=1", "TERM, QUIT",
         ("Warm SIGTERM, Cold SIGQUIT, SystemExit", "PENDING", 0)),
    Case("celery", "trap", "QUIT, linger", ("trapped TERM, finished, Cold SIGQUIT", "SUCCESS", 0)),
    Case("celery", "wait ACKS_LATE=1 REMAP_SIGTERM=SIGQUIT", "TERM all",
         ("Cold SIGTERM, SystemExit", "PENDING", 0)),
    Case("celery", "wait SOFT_SHUTDOWN=10", "QUIT", ("finished, Cold SIGQUIT", "SUCCESS", 0)),
    Case("celery", "wait ACKS_LATE=1 SOFT_SHUTDOWN=2", "QUIT",
         ("Cold SIGQUIT, SystemExit", "PENDING", 0)),
    Case("celery", "wait ACKS_LATE=1 SOFT_SHUTDOWN=3600", "QUIT, QUIT",
         ("Cold SIGQUIT, SystemExit", "PENDING", RUNNING),
         ("Cold SIGQUIT, Cold SIGQUIT, SystemExit", "PENDING", 0),
         "A soft shutdown ends with the last task, because nothing is left to wait for."),
    Case("celery", "trap", "HUP", ("finished", "SUCCESS", RUNNING)),
    Case("celery", "wait", "USR1", ("finished", "SUCCESS", RUNNING)),
    Case("celery", "wait --pool=solo", "TERM, TERM",
         ("Warm SIGTERM, Warm SIGTERM, finished", "SUCCESS", 0)),
    Case("celery", "subprocess", "KILL group", ("", "PENDING", -9)),
    Case("celery", "wait", "USR2", ("", "PENDING", -12),
         ("finished", "SUCCESS", RUNNING), CONTROLS),
    Case("celery", "wait", "TERM all", ("Warm SIGTERM, SystemExit", "FAILURE", 0),
         ("Warm SIGTERM, finished", "SUCCESS", 0),
         "A child without a handler discards the signal, so a warm shutdown loses no task."),
    Case("celery", "trap", "TERM group", ("Warm SIGTERM, trapped TERM, finished", "SUCCESS", 0),
         ("Warm SIGTERM, finished", "SUCCESS", 0), OWN_GROUP),
    Case("celery", "subprocess MASKS=1", "INT group",
         ("INT IGNORE, Warm SIGINT, finished, subprocess finished", "SUCCESS", 1),
         ("Warm SIGINT, finished, subprocess finished", "SUCCESS", 1), OWN_GROUP),

    # Celery: revocation
    Case("celery", "trap", "call revoke", ("finished", "SUCCESS", RUNNING)),
    Case("celery", "abortable", "call abort", ("aborted", "SUCCESS", RUNNING)),
    Case("celery", "wait TRAP_AT_INIT=1", "terminate TERM",
         ("SystemExit, revoked TERM", "REVOKED", RUNNING)),
    Case("celery", "wait", "terminate KILL", ("revoked KILL", "REVOKED", RUNNING)),
    Case("celery", "blocked", "terminate KILL", ("revoked KILL", "REVOKED", RUNNING)),
    Case("celery", "cleanup", "terminate TERM, linger",
         ("SystemExit, finished, revoked TERM", "REVOKED", RUNNING)),
    Case("celery", "cleanup", "terminate USR1, linger",
         ("SoftTimeLimitExceeded, finished, revoked USR1", "FAILURE", RUNNING),
         ("SoftTimeLimitExceeded, finished, revoked USR1", "REVOKED", RUNNING),
         "The revocation is reported when the task has ended, and so replaces its error."),
    Case("celery", "trap", "terminate TERM, linger",
         ("trapped TERM, finished, revoked TERM", "SUCCESS", RUNNING)),
    Case("celery", "trap --time-limit=20", "terminate TERM",
         ("trapped TERM, revoked TERM, trapped TERM", "FAILURE", RUNNING),
         ("trapped TERM, revoked TERM", "REVOKED", RUNNING),
         "A job is interrupted only once, so its time limit then kills it."),
    Case("celery", "blocked", "terminate TERM, linger, open_gate",
         ("revoked TERM, SystemExit", "REVOKED", RUNNING), ("revoked TERM", "REVOKED", RUNNING),
         "The master does not know the signal, and kills a child that does not react (rule I1)."),
    Case("celery", "wait", "call revoke_stamped", ("SystemExit, revoked TERM", "REVOKED", RUNNING),
         ("refused, finished", "SUCCESS", RUNNING), "The store cannot find tasks by their stamps."),

    # Celery: time limits
    Case("celery", "cleanup --soft-time-limit=1", "linger",
         ("SoftTimeLimitExceeded, finished", "FAILURE", RUNNING)),
    Case("celery", "alarm --soft-time-limit=3", "",
         ("trapped ALRM, SoftTimeLimitExceeded", "FAILURE", RUNNING)),
    Case("celery", "wait --time-limit=2", "", ("SystemExit", "FAILURE", RUNNING)),
    Case("celery", "trap --time-limit=2", "", ("trapped TERM", "FAILURE", RUNNING),
         ("trapped TERM, SystemExit", "FAILURE", RUNNING),
         "The task unwinds instead of being killed, so that its job records where it was."),
]
# fmt: on
