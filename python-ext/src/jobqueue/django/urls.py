# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""The dashboard, for users with the permission jobqueue.view_dashboard or change_dashboard.

    path("jobs/", include("jobqueue.django.urls"))

A third argument to path() can set "backend" (an alias in TASKS, or "celery") and "hide_payloads".
"""
from __future__ import annotations

import logging
from typing import Any
from urllib.parse import quote

from django.conf import settings
from django.core.exceptions import PermissionDenied
from django.db import transaction
from django.http import HttpResponse
from django.middleware.csrf import get_token
from django.urls import path
from django.views.decorators.csrf import csrf_protect

from ..dashboard import Dashboard
from ._lookup import find_backend

__all__ = ["urlpatterns"]

_logger = logging.getLogger("jobqueue.dashboard")


def _may(user: Any, action: str) -> bool:
    return bool(user and user.has_perm(f"jobqueue.{action}_dashboard"))


def _serve(
    request: Any,
    subpath: str = "",
    backend: str | None = None,
    hide_payloads: bool = False,
) -> Any:
    user = getattr(request, "user", None)  # missing without AuthenticationMiddleware
    may_change = _may(user, "change")
    if not may_change and not _may(user, "view"):
        if user and not user.is_authenticated and not subpath:
            # This import needs django.contrib.auth in INSTALLED_APPS.
            from django.contrib.auth.views import redirect_to_login

            return redirect_to_login(request.get_full_path())
        raise PermissionDenied("the dashboard requires the permission jobqueue.view_dashboard")

    username = user.get_username() if user and user.is_authenticated else None
    path_and_query = quote(subpath)
    if query := request.META.get("QUERY_STRING"):
        path_and_query += "?" + quote(query, safe="%&=+")
    dashboard = Dashboard(
        find_backend(backend).queue, read_only=not may_change, hide_payloads=hide_payloads
    )
    status, headers, body = dashboard.handle(
        request.method,
        path_and_query,
        base_path=quote(request.path.removesuffix(subpath)),
        csrf_header=settings.CSRF_HEADER_NAME.removeprefix("HTTP_").replace("_", "-"),
        csrf_token=get_token(request),
        # The CSRF check has consumed a multipart body.
        body=b"" if request.content_type == "multipart/form-data" else request.body,
        user=str(username or ""),
    )
    if request.method == "POST" and "Jobqueue-Dry-Run" not in headers:
        # This audit entry is a warning, because Django's default logging discards lower levels.
        _logger.warning(
            "dashboard change: user=%r status=%d POST %s", username, status, path_and_query
        )
    return HttpResponse(body, status=status, headers=headers)


_view = csrf_protect(_serve)
# With ATOMIC_REQUESTS on SQLite, a change would wait for the request's own write lock.
for _alias in settings.DATABASES:
    _view = transaction.non_atomic_requests(using=_alias)(_view)

app_name = "jobqueue"
urlpatterns = [path("", _view, name="dashboard"), path("<path:subpath>", _view)]
