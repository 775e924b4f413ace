# SPDX-License-Identifier: MIT
"""Follows the pages that build an application, which must lead to the files of their examples.

The pages have these annotations in addition to those of samples.py:

    diff file=NAME       Changes that file.
    sh terminal=NAME     Starts a server in a terminal of its own, after Ctrl-C for the previous one.
    text terminal=NAME   Lines that this terminal must print sooner or later.
    sh repeat            Repeated until its exit status and output are as shown.
    <!-- stop: NAME -->  Ctrl-C in these terminals.

The other shell samples share one shell's variables and working directory.
"""
import os
import random
import re
import signal
import socket
import subprocess
import sys
import time

import pytest

from samples import (
    ROOT,
    TIMEOUT_SECONDS,
    TUTORIALS,
    compare_output,
    run_command,
    samples_of,
    write_development_commands,
)

sys.path.append(str(ROOT / "python-ext" / "tests"))
from stores import fresh_store

STOP = re.compile(r"<!-- stop: (.*) -->")
# Passes a sample's variables and working directory on to the next sample.
SAVE_STATE = "set -a; trap 'env -0 >\"$HOME/environment\"' EXIT\n"


def free_ports():
    """Yields different ports. The kernel's and tools/server's choices are all higher, so no other
    test takes one before the page starts its server."""
    for port in random.sample(range(10_000, 20_000), 100):
        if connection_error(port):
            yield str(port)


def wait_until_none(find_problem):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while problem := find_problem():
        assert time.monotonic() < deadline, problem
        time.sleep(0.1)


def diff_side(diff, marker):
    """Returns the old text for the marker "-", and the new text for "+"."""
    return "".join(line[1:] for line in diff.splitlines(True) if line[0] in (" ", marker))


class Reader:
    """Does what the page says, with free ports and a private PostgreSQL server."""

    def __init__(self, home, postgres_dsn):
        self.home, self.terminals = home, {}
        self.ports = dict(zip(["8000", "8001"], free_ports()))
        self.postgres_dsn = postgres_dsn
        (home / "bin").mkdir()
        write_development_commands(home / "bin")
        # OPcache would notice an edited file only after two seconds.
        (home / "opcache.ini").write_text("opcache.enable=0\n")
        self.env = {k: v for k, v in os.environ.items() if not k.startswith(("JOBQ", "PYTEST"))}
        self.env.update(
            HOME=str(home),
            PWD=str(home),
            CLONE=str(ROOT),
            PATH=f"{home}/bin:{os.environ['PATH']}",
            PHP_INI_SCAN_DIR=f"{os.environ.get('PHP_INI_SCAN_DIR', '')}:{home}",
            PYTEST_PLUGINS="jobqueue.pytest_plugin",  # the built package is not installed
        )

    def localize(self, code):
        code = re.sub(r"\b800[01]\b", lambda port: self.ports[port[0]], code)
        return code.replace("postgresql:///documents", f"'{self.postgres_dsn}'")

    def path_of(self, name):
        return self.home / self.env["PWD"] / name

    def follow(self, sample, expected):
        """`expected` is the next sample if that shows this one's output."""
        code, options = self.localize(sample.code), sample.options
        if sample.language == "diff":
            self.edit(self.path_of(options["file"]), code)
        elif "file" in options:
            self.path_of(options["file"]).write_text(code)
        elif sample.language == "text" and "terminal" in options:
            log = self.home / f"{options['terminal']}.log"
            wait_until_none(lambda: compare_output(sample, log.read_text()))
        elif "terminal" in options:
            self.start(options["terminal"], code)
        elif "repeat" in options:
            wait_until_none(lambda: self.run(code, options, expected))
        elif sample.language == "sh":
            problem = self.run(code, options, expected)
            assert not problem, problem

    def edit(self, path, diff):
        text, old = path.read_text(), diff_side(diff, "-")
        assert text.count(old) == 1, f"{path.name} must have these lines once:\n{old}"
        path.write_text(text.replace(old, diff_side(diff, "+")))

    def run(self, code, options, expected):
        """Returns what is wrong with the result, or None."""
        command = ["bash", "-euo", "pipefail", "-c", SAVE_STATE + code]
        status, output = run_command(command, self.env["PWD"], self.env, options)
        variables = (self.home / "environment").read_text().split("\0")[:-1]
        self.env = dict(variable.split("=", 1) for variable in variables)
        if status != int(options.get("exit", 0)):
            return f"{code}\n{output}\nexit status: {status}"
        return compare_output(expected, output) if expected else None

    def start(self, name, code):
        self.stop(name)
        with open(self.home / f"{name}.log", "w") as log:
            self.terminals[name] = subprocess.Popen(
                ["bash", "-c", f"exec {code}"],
                cwd=self.env["PWD"],
                env=self.env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                # A test runner in the background passes on an ignored SIGINT.
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
            )
        for port in self.ports.values():
            if port in code:
                wait_until_none(lambda port=port: connection_error(port))

    def stop(self, name, signal_number=signal.SIGINT):
        if process := self.terminals.pop(name, None):
            os.killpg(process.pid, signal_number)
            process.wait(TIMEOUT_SECONDS)


def connection_error(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", int(port)))


@pytest.fixture(params=["postgres"])
def reader(request, tmp_path):
    for dsn in fresh_store(request.param, tmp_path):
        reader = Reader(tmp_path, dsn)
        yield reader
        for name in list(reader.terminals):
            reader.stop(name, signal.SIGKILL)


def follow_page(reader, page):
    lines = page.read_text().split("\n")
    samples = [sample for sample in samples_of(page) if not sample.skip_reason]
    previous_line = 0
    for sample, following in zip(samples, [*samples[1:], None]):
        print(sample.name)  # the last one locates a failure
        for names in STOP.findall("\n".join(lines[previous_line : sample.line])):
            for name in names.split():
                reader.stop(name)
        previous_line = sample.line
        shows_output = following and following.is_expected_output
        reader.follow(sample, following if shows_output else None)

    for name in {sample.options["file"] for sample in samples if "file" in sample.options}:
        example = re.sub(r"(?m)^(#|//) SPDX.*\n\n?", "", (TUTORIALS[page] / name).read_text())
        assert reader.path_of(name).read_text() == reader.localize(example), name


@pytest.mark.smoke
def test_the_tutorial_builds_the_example(reader):
    follow_page(reader, ROOT / "doc/getting-started/tutorial.md")


def test_the_guide_to_language_models_builds_the_example(reader):
    follow_page(reader, ROOT / "doc/guides/language-models.md")
