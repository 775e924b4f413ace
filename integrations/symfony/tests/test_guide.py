# SPDX-License-Identifier: MIT
"""The configuration, classes and commands of ../README.md lead to a finished job."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from symfony_app import DEADLINE_SECONDS, PHP

GUIDE = (Path(__file__).resolve().parents[1] / "README.md").read_text()

# Stands in for the files that Symfony Flex generates: the dev environment, without Doctrine.
CONSOLE = r"""<?php
(require getenv('AUTOLOAD'))->setPsr4('App\\', __DIR__.'/src');
class Kernel extends Symfony\Component\HttpKernel\Kernel {
    use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
    public function getProjectDir(): string { return __DIR__; }
}
exit((new Symfony\Bundle\FrameworkBundle\Console\Application(new Kernel('dev', true)))->run());
"""
BUNDLES = r"""<?php return [
    Symfony\Bundle\FrameworkBundle\FrameworkBundle::class => ['all' => true],
    JobQueue\Symfony\JobQueueSymfonyBundle::class => ['all' => true],
];"""
SERVICES = r"services: {App\: {resource: ../src/, autowire: true, autoconfigure: true}}"


def blocks(language):
    return re.findall(rf"^```{language}\b[^\n]*\n(.*?)^```", GUIDE, re.S | re.M)


def run_example(project, tmp_path, edit=lambda text: text):
    files = {
        "bin/console": "<?php require dirname(__DIR__).'/console.php';",
        "console.php": CONSOLE,
        "config/bundles.php": BUNDLES,
        "config/services.yaml": SERVICES,
        "config/packages/messenger.yaml": blocks("yaml")[0],
        **{re.match(r"<\?php // (\S+)", code)[1]: code for code in blocks("php")},
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(edit(text))
    php = f'php() {{ {shutil.which(PHP)} -d extension="$JOBQUEUE_EXTENSION" "$@"; }}\n'
    return subprocess.check_output(
        ["bash", "-ec", php + blocks("sh")[1]],
        cwd=tmp_path,
        env={**os.environ, "AUTOLOAD": str(project / "vendor/autoload.php")},
        timeout=DEADLINE_SECONDS,
        text=True,
    )


@pytest.mark.smoke
def test_the_example_runs(project, tmp_path):
    assert run_example(project, tmp_path) == "sending invoice 7\n"


def test_without_a_failure_transport_the_last_failure_is_a_dead_job(project, tmp_path):
    throw = (
        r"throw new \Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException("
    )
    run_example(
        project,
        tmp_path,
        lambda text: text.replace("failure_transport: failed", "")
        .replace('echo "sending', throw + '"sending')
        .replace('\\n";', '");'),
    )
    dead = f"echo (new JobQueue\\Queue('sqlite:{tmp_path}/var/queue.db'))->dead()[0]->lastError['message'];"
    extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
    assert subprocess.check_output([PHP, extension, "-r", dead], text=True) == "sending invoice 7"
