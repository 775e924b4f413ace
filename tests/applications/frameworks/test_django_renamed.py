# SPDX-License-Identifier: MIT
"""A task is found and copied without importing its module_path (rule C17)."""
from test_django import Project, on_sqlite, project  # noqa: F401 (a fixture)


@on_sqlite
def test_a_task_need_not_have_the_name_of_its_function(project: Project) -> None:  # noqa: F811
    project.options["IMPORTS"] = ["shop.renamed_tasks"]
    project.run(
        """
        from shop.renamed_tasks import *

        results = [report_later.enqueue("sales"), EXPORTS["csv"].enqueue(), call_renamed.enqueue()]
        failing = refuse_later.enqueue()
        work()
        assert [refreshed(r).return_value for r in results] == ["sales", "csv", ["sales", "csv"]]
        assert refreshed(failing).errors[0].exception_class is ValueError
        assert signals_of(failing)[-1] == ["task_finished", "FAILED"]
        """
    )


@on_sqlite
def test_the_immediate_backend_runs_such_a_task_as_a_child(project: Project) -> None:  # noqa: F811
    project.run(
        """
        from django.test import override_settings

        with override_settings(TASKS={"default": settings.TASKS["reference"]}):
            from shop.renamed_tasks import call_renamed

            result = call_renamed.enqueue()
        assert not result.errors, result.errors[0].traceback
        assert result.return_value == ["sales", "csv"]
        """
    )
