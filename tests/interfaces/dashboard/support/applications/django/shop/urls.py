# SPDX-License-Identifier: MIT
from django.urls import include, path

urlpatterns = [
    path("accounts/", include("django.contrib.auth.urls")),
    path("jobs/", include("jobqueue.django.urls")),
]
