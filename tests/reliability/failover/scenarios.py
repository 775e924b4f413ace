# SPDX-License-Identifier: MIT
"""The failover scenarios.

Each function starts its servers and returns their DSN and a function that causes the fault. That
function returns as soon as the store accepts writes again. "Master" always means a Redis primary.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import servers
from worker import QUEUE

# The length of an outage in seconds; a lease lasts 30. A client of an unresponsive MariaDB times out
# and tries again every five seconds. After 36 seconds it has just begun another try and must wait
# for that to time out, which is the worst case for its recovery time.
LONGER_THAN_A_LEASE = 36


@dataclass(frozen=True)
class Scenario:
    name: str
    description: str
    set_up: Callable[[], tuple[str, Callable[[], None]]]
    lossless: bool  # whether the servers' configuration preserves every acknowledged write


def postgres(action, promote_after, synchronous=True):
    pair = servers.PostgresPair(synchronous)

    def fault():
        pair.primary.control(action)
        time.sleep(promote_after)
        pair.promote()

    return pair.dsn, fault


def sentinel(action, options=""):
    group = servers.SentinelGroup()

    def fault():
        if action == "failover":
            servers.redis_cli(group.sentinels[0], "SENTINEL", "FAILOVER", "jobs")
        else:
            group.master.control(action)
        group.wait_for_new_master()

    return group.dsn + options, fault


def cluster_own_master(action, wait_replicas=0):
    # The promoted replica needs a replica of its own to acknowledge pushes.
    cluster = servers.RedisCluster(replicas=1 + wait_replicas)

    def fault():
        [master] = cluster.masters_with_keys(f"{{jobqueue:{QUEUE}}}*")
        replicas = cluster.replicas_of(master)
        master.control(action)
        servers.wait_for(
            "the promotion",
            lambda: any(node.reports("role:master") and cluster.is_up(node) for node in replicas),
        )

    return f"{cluster.dsn}?wait_replicas={wait_replicas}", fault


def cluster_unrelated_master():
    # By default, Redis itself rejects all commands while any hash slot has no master.
    cluster = servers.RedisCluster("--cluster-require-full-coverage", "no")

    def fault():
        used = cluster.masters_with_keys("*")
        next(master for master in cluster.masters if master not in used).control("kill")

    # With this prefix, the two queues, the shared keys and the index are on only two masters.
    return f"{cluster.dsn}?prefix=app", fault


def mariadb(action, semisynchronous=False):
    pair = servers.MariaDBPair(semisynchronous)

    def fault():
        if action == "demote":
            pair.primary.query("SET GLOBAL read_only = ON")
            pair.wait_for_replica()
        else:
            pair.primary.control(action)
            time.sleep(LONGER_THAN_A_LEASE)
        pair.promote()

    return pair.dsn, fault


def long_outage():
    server = servers.Redis("--appendfsync", "always")

    def fault():
        server.control("kill")
        time.sleep(120)
        server.control("restart")

    return server.dsn, fault


SCENARIOS = [
    Scenario(
        "long-outage",
        "A single Redis with `appendfsync always` is killed and restarted",
        long_outage,
        lossless=True,
    ),
    Scenario(
        "postgres-sync",
        "The primary is killed; a synchronous standby is promoted",
        partial(postgres, "kill", LONGER_THAN_A_LEASE),
        lossless=True,
    ),
    Scenario(
        "postgres-async",
        "The primary is killed; an asynchronous standby is promoted",
        partial(postgres, "kill", 3, synchronous=False),
        lossless=False,
    ),
    Scenario(
        "postgres-frozen",
        "The primary stops responding; a synchronous standby is promoted",
        partial(postgres, "freeze", LONGER_THAN_A_LEASE),
        lossless=True,
    ),
    Scenario(
        "postgres-frozen-brief",
        "The primary stops responding; the standby is promoted before clients time out",
        partial(postgres, "freeze", 1),
        lossless=True,
    ),
    Scenario(
        "sentinel-crash",
        "The master is killed",
        partial(sentinel, "kill"),
        lossless=False,
    ),
    Scenario(
        "sentinel-crash-wait",
        "The master is killed; the DSN has `wait_replicas=1`",
        partial(sentinel, "kill", "?wait_replicas=1"),
        lossless=True,
    ),
    Scenario(
        "sentinel-frozen",
        "The master stops responding",
        partial(sentinel, "freeze"),
        lossless=False,
    ),
    Scenario(
        "sentinel-planned",
        "`SENTINEL FAILOVER`",
        partial(sentinel, "failover"),
        lossless=False,
    ),
    Scenario(
        "sentinel-planned-wait",
        "`SENTINEL FAILOVER`; the DSN has `wait_replicas=1`",
        partial(sentinel, "failover", "?wait_replicas=1"),
        # For a moment, the old master still accepts pushes, and the replica that was not promoted
        # confirms them. The new master never receives those pushes.
        lossless=False,
    ),
    Scenario(
        "cluster-crash",
        "The queue's master is killed",
        partial(cluster_own_master, "kill"),
        lossless=False,
    ),
    Scenario(
        "cluster-crash-wait",
        "The queue's master is killed; the DSN has `wait_replicas=1`",
        partial(cluster_own_master, "kill", wait_replicas=1),
        lossless=True,
    ),
    Scenario(
        "cluster-frozen",
        "The queue's master stops responding",
        partial(cluster_own_master, "freeze"),
        lossless=False,
    ),
    Scenario(
        "cluster-unrelated",
        "A master without jobqueue keys is killed",
        cluster_unrelated_master,
        lossless=True,
    ),
    Scenario(
        "mariadb-crash",
        "The primary is killed; an asynchronous replica is promoted",
        partial(mariadb, "kill"),
        lossless=False,
    ),
    Scenario(
        "mariadb-semisync",
        "The primary is killed; a semisynchronous replica is promoted",
        partial(mariadb, "kill", semisynchronous=True),
        lossless=True,
    ),
    Scenario(
        "mariadb-frozen",
        "The primary stops responding; an asynchronous replica is promoted",
        partial(mariadb, "freeze"),
        lossless=False,
    ),
    Scenario(
        "mariadb-planned",
        "The primary becomes read-only; its replica is promoted",
        partial(mariadb, "demote"),
        lossless=True,
    ),
]
