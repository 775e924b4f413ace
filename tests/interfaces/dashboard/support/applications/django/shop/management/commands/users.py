# SPDX-License-Identifier: MIT
from django.contrib.auth.models import Permission, User
from django.core.management.base import BaseCommand

PERMISSIONS = {"customer": [], "support": ["view_dashboard"], "admin": ["change_dashboard"]}


class Command(BaseCommand):
    def handle(self, **options: object) -> None:
        for name, codenames in PERMISSIONS.items():
            user = User.objects.create_user(name, password=name)
            user.user_permissions.set(Permission.objects.filter(codename__in=codenames))
