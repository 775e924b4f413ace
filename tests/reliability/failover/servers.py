# SPDX-License-Identifier: MIT
"""Replicated servers on loopback. Every server ends with the process that started it."""

import atexit
import contextlib
import os
import select
import shutil
import socket
import socketserver
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import psycopg
import pymysql

SERVER_TOOL = Path(__file__).resolve().parents[3] / "tools/server"
HOST = "127.0.0.1"
# Command prefix: the process dies with its parent and gets its own session. Linux divides the CPU
# evenly between sessions. Without a session of its own, a measured process would get too little CPU
# beside the many servers.
OWN_SESSION = ["setsid", "setpriv", "--pdeathsig", "KILL"]


def wait_for(description, condition, timeout=90):
    """Polls until condition() is true, or raises TimeoutError."""
    deadline = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {timeout} s for {description}")
        time.sleep(0.2)


def run(*command):
    return subprocess.check_output([str(argument) for argument in command], text=True).strip()


def start_process(*command, log):
    """Starts a process that the kernel kills when this one ends."""
    with open(log, "a") as output:
        return subprocess.Popen([*OWN_SESSION, *map(str, command)], stdout=output, stderr=output)


def unused_port():
    with socket.create_server((HOST, 0)) as listener:
        return listener.getsockname()[1]


def addresses(servers):
    return [f"{HOST}:{server.port}" for server in servers]


class Server:
    """A durable server managed by tools/server. The arguments go to its command line."""

    kind: str

    def __init__(self, *arguments):
        self.directory = Path(tempfile.mkdtemp(prefix="jobqueue-failover-"))
        self.dsn = run(
            *(SERVER_TOOL, "start", self.kind, self.directory),
            *("--owner", os.getpid(), "--durable", "--", *arguments),
        )
        self.port = int((self.directory / "port").read_text())

    def control(self, action):
        """Runs an action of tools/server: stop, kill, freeze or restart."""
        run(SERVER_TOOL, action, self.directory)


class Postgres(Server):
    kind = "postgres"

    def query(self, sql):
        with psycopg.connect(self.dsn, autocommit=True) as connection:
            return connection.execute(sql).fetchall()


class PostgresPair:
    """A primary and a streaming standby. The DSN lists both."""

    def __init__(self, synchronous):
        self.primary = Postgres("-c", "synchronous_standby_names=" + ("*" if synchronous else ""))
        self.standby = Postgres("-c", f"primary_conninfo={self.primary.dsn}")
        self.primary.control("stop")
        self.standby.control("stop")
        shutil.rmtree(self.standby.directory / "data")
        run("cp", "-a", self.primary.directory / "data", self.standby.directory)
        signal_file = self.standby.directory / "data/standby.signal"
        signal_file.touch()
        shutil.chown(signal_file, signal_file.parent.owner())
        self.primary.control("restart")
        self.standby.control("restart")
        wait_for(
            "the standby to stream",
            lambda: self.primary.query("SELECT 1 FROM pg_stat_replication WHERE state='streaming'"),
        )
        hosts = ",".join(addresses([self.primary, self.standby]))
        self.dsn = f"postgresql://jobqueue@{hosts}/jobqueue"

    def promote(self):
        self.standby.query("SELECT pg_promote()")


class MariaDB(Server):
    kind = "mariadb"

    def query(self, sql):
        connection = pymysql.connect(host=HOST, port=self.port, user="jobqueue", autocommit=True)
        with connection, connection.cursor() as cursor:
            cursor.execute(sql)
            return cursor.fetchall()


class MovableAddress(socketserver.ThreadingTCPServer):
    """Behaves like a DNS name: changing target_port affects only new connections."""

    daemon_threads = True

    def __init__(self, target_port):
        super().__init__((HOST, 0), socketserver.BaseRequestHandler)
        self.port = self.server_address[1]
        self.target_port = target_port
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, client_address):
        with contextlib.suppress(OSError):
            with socket.create_connection((HOST, self.target_port)) as upstream:
                peers = {request: upstream, upstream: request}
                for end in peers:
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while True:
                    source = select.select(peers, [], [])[0][0]
                    data = source.recv(65536)
                    if not data:
                        return
                    peers[source].sendall(data)


class MariaDBPair:
    """A primary and a replica behind one address, used by an unprivileged user."""

    def __init__(self, semisynchronous):
        logging = ("--log-bin=binlog", "--binlog-format=ROW")
        self.primary = MariaDB(*logging, "--server-id=1")
        self.replica = MariaDB(*logging, "--server-id=2", "--read-only")
        if semisynchronous:
            self.primary.query("SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC")
            self.primary.query("SET GLOBAL rpl_semi_sync_master_enabled = ON")
            self.replica.query("SET GLOBAL rpl_semi_sync_slave_enabled = ON")
        self.replica.query(
            f"CHANGE MASTER TO master_host='{HOST}', master_port={self.primary.port},"
            " master_user='jobqueue', master_use_gtid=slave_pos"
        )
        self.replica.query("START SLAVE")
        self.primary.query("CREATE USER application")
        self.primary.query("GRANT ALL ON jobqueue.* TO application")
        self.wait_for_replica()
        self.address = MovableAddress(self.primary.port)
        self.dsn = f"mysql://application@{HOST}:{self.address.port}/jobqueue"

    def wait_for_replica(self):
        wait_for(
            "the replica to catch up",
            lambda: self.primary.query("SELECT @@gtid_binlog_pos")
            == self.replica.query("SELECT @@gtid_slave_pos"),
        )

    def promote(self):
        self.replica.query("STOP SLAVE")
        self.replica.query("SET GLOBAL read_only = OFF")
        self.address.target_port = self.replica.port


def redis_cli(server, *command):
    """Returns the reply as a list of lines, which is empty if the server is not listening."""
    arguments = ["redis-cli", "-p", str(server.port), *command]
    return subprocess.run(arguments, capture_output=True, text=True).stdout.splitlines()


class Redis(Server):
    kind = "redis"

    def __init__(self, *arguments):
        super().__init__("--repl-diskless-sync-delay", 0, *arguments)

    def reports(self, line):
        return line in redis_cli(self, "INFO", "replication")


class Sentinel:
    def __init__(self, master):
        self.port = unused_port()
        directory = Path(tempfile.mkdtemp(prefix="jobqueue-failover-"))
        atexit.register(shutil.rmtree, directory, ignore_errors=True)
        config = directory / "sentinel.conf"
        config.write_text(
            f"bind {HOST}\nport {self.port}\n"
            f"sentinel monitor jobs {HOST} {master.port} 2\n"
            # After a split vote, the next election would otherwise be six minutes later.
            "sentinel failover-timeout jobs 10000\n"
        )
        program = os.environ.get("REDIS_SERVER") or "redis-server"
        start_process(program, config, "--sentinel", log=directory / "log")

    def master(self):
        fields = redis_cli(self, "SENTINEL", "MASTER", "jobs")
        return dict(zip(fields[::2], fields[1::2]))

    def is_ready(self):
        master = self.master()
        return master.get("num-other-sentinels") == "2" and master["num-slaves"] == "2"


class SentinelGroup:
    """A master, two replicas and three sentinels, which detect a failure after 30 seconds."""

    def __init__(self):
        self.master = Redis()
        replicas = [Redis("--replicaof", HOST, self.master.port) for _ in range(2)]
        wait_for("replication", lambda: all(r.reports("master_link_status:up") for r in replicas))
        self.sentinels = [Sentinel(self.master) for _ in range(3)]
        wait_for("the sentinels", lambda: all(s.is_ready() for s in self.sentinels))
        self.dsn = f"redis-sentinel://{','.join(addresses(self.sentinels))}/jobs"

    def wait_for_new_master(self):
        command = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "jobs")
        wait_for(
            "a new master",
            lambda: int(redis_cli(self.sentinels[0], *command)[1]) != self.master.port,
        )


class RedisCluster:
    """Three masters with `replicas` replicas each, which detect a failure after 15 seconds."""

    def __init__(self, *arguments, replicas=1):
        # A replica that has never received anything from its master cannot be promoted. A ping
        # every second ensures that it has, even if the master gets no writes.
        arguments += ("--cluster-enabled", "yes", "--repl-ping-replica-period", 1)
        self.nodes = [
            Redis(*arguments, "--cluster-port", unused_port()) for _ in range(3 + 3 * replicas)
        ]
        run(
            *("redis-cli", "--cluster", "create", *addresses(self.nodes)),
            *("--cluster-replicas", replicas, "--cluster-yes"),
        )
        wait_for("the cluster", lambda: all(self.is_up(node) for node in self.nodes))
        wait_for(
            "replication",
            lambda: sum(node.reports("master_link_status:up") for node in self.nodes)
            == 3 * replicas,
        )
        self.masters = [node for node in self.nodes if node.reports("role:master")]
        self.dsn = f"redis-cluster://{','.join(addresses(self.nodes))}"

    @staticmethod
    def is_up(node):
        return "cluster_state:ok" in redis_cli(node, "CLUSTER", "INFO")

    def masters_with_keys(self, pattern):
        return [node for node in self.masters if any(redis_cli(node, "KEYS", pattern))]

    def replicas_of(self, master):
        return [node for node in self.nodes if node.reports(f"master_port:{master.port}")]
