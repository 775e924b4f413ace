# SPDX-License-Identifier: MIT
"""A Django project with the dashboard at /ops/jobs/ and /bare. Usage: django_site.py DIRECTORY

It shares DIRECTORY/queue.db with the store, logs to DIRECTORY/django.log, and prints its port.
"""
import io
import sys

import django
from django.conf import settings
from django.core.management import call_command
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.urls import include, path

LOGIN_PAGE = "<form method=post>{% csrf_token %}{{ form }}<button>Log in</button></form>"

directory = sys.argv[1]
sys.stderr = open(f"{directory}/django.log", "w", buffering=1)
settings.configure(
    SECRET_KEY="test",
    ALLOWED_HOSTS=["127.0.0.1"],
    ROOT_URLCONF=__name__,
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    INSTALLED_APPS=[
        "django.contrib.auth",
        "django.contrib.contenttypes",
        "django.contrib.sessions",
        "jobqueue.django",
    ],
    # CsrfViewMiddleware is left out, because the dashboard must not depend on it.
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ],
    TEMPLATES=[
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "OPTIONS": {
                "loaders": [
                    (
                        "django.template.loaders.locmem.Loader",
                        {"registration/login.html": LOGIN_PAGE},
                    )
                ]
            },
        }
    ],
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": f"{directory}/queue.db",
            "ATOMIC_REQUESTS": True,
            "OPTIONS": {"transaction_mode": "IMMEDIATE"},
        }
    },
    TASKS={"default": {"BACKEND": "jobqueue.django.Backend"}},
)
django.setup()
urlpatterns = [
    path("accounts/", include("django.contrib.auth.urls")),
    path("ops/jobs/", include("jobqueue.django.urls")),
    path("bare", include("jobqueue.django.urls", namespace="bare"), {"hide_payloads": True}),
]


def main():
    from django.contrib.auth.models import Permission, User

    call_command("migrate", verbosity=0)
    call_command("dumpdata", "jobqueue", "--all", stdout=io.StringIO())
    for name, action in (("guest", None), ("viewer", "view"), ("operator", "change")):
        permissions = Permission.objects.filter(codename=f"{action}_dashboard")
        User.objects.create_user(name, password=name).user_permissions.set(permissions)
    application = get_wsgi_application()
    run("127.0.0.1", 0, application, threading=True, on_bind=lambda port: print(port, flush=True))


main()
