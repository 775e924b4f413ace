# SPDX-License-Identifier: MIT
"""Tells mkdocstrings about the methods that the Python package creates when it is imported."""
from pathlib import Path

import griffe

import jobqueue


class RuntimeMethods(griffe.Extension):
    def __init__(self):
        # Griffe would follow the public name back to the import, and never inspect the class.
        jobqueue.Job.__module__ = "jobqueue._core"

    def on_instance(self, *, obj, **kwargs):
        obj.labels -= {"class-attribute", "method descriptor"}  # these only mean "written in C"

    def on_package(self, *, pkg, **kwargs):
        declare_constructor(pkg["_core.Queue.__init__"])
        inherit_job_methods(pkg["_core.Job"])
        declare_async_variants(pkg["queue.Queue"])


def declare_constructor(init):
    """Replaces the generic signature and docstring that Python gives to a constructor in C."""
    stub = Path(jobqueue.__file__).with_name("_core.pyi")
    init.parameters = griffe.visit("_core", stub, stub.read_text())["Queue.__init__"].parameters
    init.docstring = None


def inherit_job_methods(job):
    """Replaces the copies that add_methods() made with their originals."""
    job.bases = ["jobqueue._job.JobMethods", "jobqueue.steps.StepMethods"]
    for name in [name for name, member in job.members.items() if member.is_alias]:
        job.del_member(name)


def declare_async_variants(queue):
    for name, member in list(queue.members.items()):
        if member.is_attribute and str(member.value).startswith("_async_variant("):
            method = queue[name.removeprefix("a")]
            variant = griffe.Function(
                name,
                parameters=method.parameters,
                returns=method.returns,
                docstring=griffe.Docstring(getattr(jobqueue.Queue, name).__doc__),
            )
            variant.labels.add("async")
            queue.set_member(name, variant)
