# SPDX-License-Identifier: MIT
"""Finds the code samples in the documentation, runs them and compares their output.

PHP, Python, shell and SQL samples are executed. C samples are compiled by a later shell sample.
JSON and systemd units are only validated. The samples of a page run in order, in one temporary
directory that contains ./dev, build/ and examples/ like a clone. $JOBQUEUE_DSN is an SQLite file,
and the commands php, python, jobqueue and cc use the development build.

Options follow the language of a code fence:

    php                  Replaces the SAMPLE line of templates/fragment.php and starts with an empty
                         queue. Shell samples and files share one queue per page instead.
    php in=handler       The same with templates/handler.php.
    php file=push.php    Saved under this name. A later shell sample of the page must run it.
    sh stop              Starts a worker, which is stopped once it has no more jobs.
    sh exit=3            Must exit with this status.
    sh install           Installs a release package. Pages with such samples are run by
                         tests/release/package/install_guides.bats.
    sh not-run: REASON   Not collected. "see follow-page" marks the blocks that other tests
                         run with tests/release/package/follow-page.
    text output          The complete output of the preceding sample. Ids, times, durations and
                         `…` match any value.
    text among           Lines that the output must contain, in any order.
"""

import json
import os
import re
import signal
import subprocess
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
TEMPLATES = ROOT / "tests/release/docs/templates"
# The pages that test_tutorial.py follows, and the examples that they build.
TUTORIALS = {
    ROOT / "doc/getting-started/tutorial.md": ROOT / "examples/documents",
    ROOT / "doc/guides/language-models.md": ROOT / "examples/assistant",
}
FENCE = re.compile(r"^( *)```(\w+)([^\n]*)\n(.*?)^\1```", re.S | re.M)
OPTIONS = {"in", "file", "stop", "exit", "output", "among", "install", "terminal", "repeat"}
# language: (file extension, command)
RUNNERS = {
    "php": ("php", ["php"]),
    "python": ("py", ["python3"]),
    "sh": ("sh", ["bash", "-eu", "-o", "pipefail"]),
    "sql": ("sql", ["python3", TEMPLATES / "sql.py"]),
    "ini": ("service", ["sh", TEMPLATES / "unit.sh"]),
}
# A template whose name starts with one of these keys runs on the server in that variable.
SERVERS = {
    "postgresql": "JOBQUEUE_TEST_POSTGRES",
    "mariadb": "JOBQUEUE_TEST_MARIADB",
    "redis": "JOBQUEUE_TEST_REDIS",
}
TIMEOUT_SECONDS, INSTALL_TIMEOUT_SECONDS = 120, 800
# Set when the samples run against release packages instead of the development build.
PACKAGES = os.environ.get("JOBQUEUE_PACKAGES")


class Sample:
    """One fenced code block."""

    def __init__(self, page, line, language, info, code):
        self.page, self.line, self.language, self.code = page, line, language, code
        options, not_run, reason = info.partition("not-run:")
        self.options = dict(option.partition("=")[::2] for option in options.split())
        self.name = f"{page.relative_to(ROOT)}:{line}"
        self.skip_reason = reason.strip()
        assert self.options.keys() <= OPTIONS, f"{self.name}: unknown option in {info!r}"
        assert self.skip_reason or not not_run, f"{self.name}: not-run needs a reason"
        assert language != "c" or not_run or "file" in self.options, f"{self.name}: needs file="
        if "install" in self.options and not PACKAGES:
            self.skip_reason = "run by the package suite"

    @property
    def is_expected_output(self):
        return "output" in self.options or "among" in self.options

    @property
    def is_checked(self):
        return (
            self.language in (*RUNNERS, "c", "json")
            or self.is_expected_output
            or "file" in self.options
            or "terminal" in self.options
        )


def pages():
    """Returns every page that may contain samples."""
    patterns = ("*.md", "doc/**/*.md", "*-ext/README.md", "integrations/*/README.md")
    return [page for pattern in patterns for page in sorted(ROOT.glob(pattern))]


def samples_of(page):
    text = page.read_text(encoding="utf-8")
    for match in FENCE.finditer(text):
        indent, language, info, code = match.groups()
        code = re.sub(rf"^{indent}", "", code, flags=re.M)
        sample = Sample(page, text.count("\n", 0, match.start()) + 1, language, info, code)
        if sample.is_checked:
            yield sample


def write_wrapper(path, command):
    path.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    path.chmod(0o755)


def write_development_commands(directory):
    """Creates php, python, jobqueue and pkg-config commands that use the development build."""
    env = os.environ
    python = env.get("PYTHON", "/usr/bin/python3")
    prefix = f"{env['JOBQUEUE_BUILD']}/installed"
    commands = {
        "php": f"{env['TEST_PHP_EXECUTABLE']} -d zend.assertions=1 -d extension={env['JOBQUEUE_EXTENSION']}",
        "python": f"env PYTHONPATH={env['JOBQUEUE_PYTHONPATH']} {python}",
        "python3": f"{directory}/python",
        "jobqueue": f"env LD_LIBRARY_PATH={env['JOBQUEUE_BUILD']}/.libs {env['JOBQUEUE_BIN']}",
        "pkg-config": f"env PKG_CONFIG_PATH={prefix}/lib/pkgconfig /usr/bin/pkg-config --define-variable=prefix={prefix}",
    }
    for name, command in commands.items():
        write_wrapper(directory / name, command)


class PageRun:
    """Runs the samples of one page. `errors` maps the line of each failed sample to the reason."""

    def __init__(self, page, commands, directory):
        self.directory, self.errors = directory, {}
        self.last_output = ""
        self.unused_files = {}
        self.env = {k: v for k, v in os.environ.items() if not k.startswith(("JOBQUEUE_", "JOBQ_"))}
        self.env.update(
            HOME=str(directory),
            PATH=f"{commands}:{directory}/.local/bin:{os.environ['PATH']}",
            JOBQ_DOCS=str(TEMPLATES),
            JOBQUEUE_DSN=f"sqlite:{directory}/queue.db",
            JOBQUEUE_KEYS="A" * 43 + "=",
        )
        for store, variable in SERVERS.items():
            self.env[f"JOBQUEUE_DSN_{store.upper()}"] = os.environ.get(variable, "")
        if PACKAGES:
            self.prepare_new_account()
        else:
            self.prepare_clone(commands)

        for sample in samples_of(page):
            error = None if sample.skip_reason else self.check(sample)
            if error:
                self.errors[sample.line] = error
        for name, sample in self.unused_files.items():
            self.errors[sample.line] = f"no shell sample on this page runs {name}"

    def prepare_new_account(self):
        for package in Path(PACKAGES).iterdir():
            (self.directory / package.name).symlink_to(package)
        self.env["DIST"] = PACKAGES
        # doc/installation.md installs into ~/.local.
        self.env["LD_LIBRARY_PATH"] = f"{self.directory}/.local/lib"
        self.env["PKG_CONFIG_PATH"] = f"{self.directory}/.local/lib/pkgconfig"

    def prepare_clone(self, commands):
        write_wrapper(self.directory / "dev", ROOT / "dev")
        (self.directory / "examples").symlink_to(ROOT / "examples")
        (self.directory / "build").symlink_to(os.environ["JOBQUEUE_BUILD"])
        (self.directory / "venv").mkdir()
        (self.directory / "venv/bin").symlink_to(commands)

    def check(self, sample):
        """Returns the reason why the sample failed, or None."""
        if sample.is_expected_output:
            return compare_output(sample, self.last_output)
        if sample.language == "json":
            return json_error(sample.code)
        if "file" in sample.options:
            self.unused_files[sample.options["file"]] = sample
            path = self.directory / sample.options["file"]
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(sample.code, encoding="utf-8")
            return None
        return self.execute(sample)

    def mark_files_used(self, code):
        """Marks the saved files that the code refers to, directly or through other files."""
        used = [n for n in self.unused_files if n in code or n.rsplit(".", 1)[0] in code.split()]
        for sample in [self.unused_files.pop(name) for name in used]:
            self.mark_files_used(sample.code)

    def execute(self, sample):
        if sample.language == "sh":
            self.mark_files_used(sample.code)
        else:
            for database_file in self.directory.glob("queue.db*"):
                database_file.unlink()
        template = sample.options.get(
            "in", "postgresql" if sample.language == "sql" else "fragment"
        )
        env = dict(self.env)
        for store, variable in SERVERS.items():
            if template.startswith(store):
                env["JOBQUEUE_DSN"] = os.environ[variable]

        extension, command = RUNNERS[sample.language]
        code = sample.code
        if extension in ("php", "py") or (extension == "sh" and "in" in sample.options):
            code = fill_template(TEMPLATES / f"{template}.{extension}", code)
        path = self.directory / f"sample-{sample.line}.{extension}"
        path.write_text(code, encoding="utf-8")

        status, self.last_output = run_command(
            [*command, path], self.directory, env, sample.options
        )
        if status != int(sample.options.get("exit", 0)):
            return f"{self.last_output}\nexit status: {status}"
        return None


def fill_template(path, code):
    """Replaces the template's SAMPLE line with the code, at the same indentation."""
    template = path.read_text(encoding="utf-8")
    before, indent, after = re.split(r"^( *)(?://|#) SAMPLE\n", template, maxsplit=1, flags=re.M)
    return before + re.sub(r"^(?=.)", indent, code.removeprefix("<?php\n"), flags=re.M) + after


def run_command(command, directory, env, options):
    """Returns the exit status and the output. Kills any process that the command leaves behind."""
    timeout = INSTALL_TIMEOUT_SECONDS if "install" in options else TIMEOUT_SECONDS
    with tempfile.TemporaryFile() as output, subprocess.Popen(
        command,
        cwd=directory,
        env=env,
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=subprocess.STDOUT,
        start_new_session=True,
    ) as process:
        try:
            if "stop" in options:
                stop_worker_when_idle(process, directory, env)
            status = process.wait(timeout)
        except subprocess.TimeoutExpired:
            status = f"timed out after {timeout} s"
        finally:
            try:
                os.killpg(process.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        output.seek(0)
        return status, output.read().decode("utf-8", "replace")


def stop_worker_when_idle(process, directory, env):
    """Sends a restart request once a worker has started and no job is waiting or running."""

    def jobqueue(*arguments):
        command = ["jobqueue", *arguments]
        return subprocess.run(command, cwd=directory, env=env, capture_output=True).stdout or "{}"

    deadline = time.monotonic() + TIMEOUT_SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        workers = json.loads(jobqueue("workers", "--json")).get("workers")
        queues = json.loads(jobqueue("stats", "--json")).get("queues", [])
        if workers and not any(queue["ready"] + queue["reserved"] for queue in queues):
            jobqueue("restart")
            return
        time.sleep(0.05)


# Parts of the output that differ between runs, and their placeholders.
VARIABLE_PARTS = [
    (r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "ID"),
    (r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z| UTC)?", "TIME"),
    (r"Worker [^\s:]+:\d+:\w+", "Worker NAME"),
    (r"\b\d+(\.\d+)? (ms|s)\b", "DURATION"),
    (r"\s+", " "),
]


def normalize(line):
    for pattern, placeholder in VARIABLE_PARTS:
        line = re.sub(pattern, placeholder, line)
    return line.strip()


def line_matches(expected, actual):
    pattern = ".*".join(map(re.escape, normalize(expected).split("…")))
    return re.fullmatch(pattern, normalize(actual))


def compare_output(sample, output):
    actual = [line for line in output.split("\n") if line.strip()]
    expected = [line for line in sample.code.split("\n") if line.strip()]
    if "output" not in sample.options:
        matches = all(any(line_matches(wanted, line) for line in actual) for wanted in expected)
    else:
        matches = len(actual) == len(expected) and all(map(line_matches, expected, actual))
    return None if matches else f"expected:\n{sample.code}\nactual:\n{output}"


def json_error(code):
    """Validates one JSON document, or one document per line."""
    try:
        for document in [code] if code.lstrip().startswith(("[", "{\n")) else code.splitlines():
            json.loads(document)
    except ValueError as error:
        return str(error)
    return None
