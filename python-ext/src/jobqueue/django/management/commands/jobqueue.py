# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""`manage.py jobqueue COMMAND`: jobqueue's command line with the project's store and tasks."""
from __future__ import annotations

import argparse
import shlex
import signal
import sys
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError

from .... import console
from ..._lookup import find_backend


class Command(BaseCommand):
    """Passes its arguments to jobqueue's command line, and exits with that command's code."""

    help = "Runs a jobqueue command, such as work, stats, jobs or retry. `help` lists them all."

    def add_arguments(self, parser: Any, *args: Any, **kwargs: Any) -> None:
        parser.add_argument("--backend", help='An alias in the TASKS setting, or "celery".')
        parser.add_argument("arguments", nargs=argparse.REMAINDER, metavar="COMMAND ...")

    def run_from_argv(self, argv: list[str], *args: Any, **kwargs: Any) -> None:
        # As in `python -m jobqueue`, Ctrl-C or a closed pipe ends a command without a traceback.
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        super().run_from_argv(argv, *args, **kwargs)

    def handle(self, *args: Any, **options: Any) -> None:
        # These options may also follow the command. Django has already applied the last two.
        parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        parser.add_argument("--backend", default=options["backend"])
        parser.add_argument("--settings")
        parser.add_argument("--pythonpath")
        own, arguments = parser.parse_known_args(options["arguments"])
        try:
            backend = find_backend(own.backend)
        except ImproperlyConfigured as error:
            raise CommandError(error, returncode=2) from None
        program = "python manage.py jobqueue"
        if own.backend:
            program += f" --backend={shlex.quote(own.backend)}"
        if code := console.run([program, *(arguments or ["help"])], backend.create_worker()):
            sys.exit(code)
