# The conda environment of the frameworks suite: current versions of packages that Debian 12 lacks.
# ./dev test creates it in build/frameworks with micromamba.
channels:
  - conda-forge
dependencies:
  - python=3.14
  - django=6.0
  - cryptography
  - psycopg
  - psycopg-pool
  - psycopg2
  - pymysql
  - aiosqlite
  - sqlalchemy
  - greenlet
  - flask-sqlalchemy
  - alembic
  - pydantic
  - fastapi
  - httpx
  - uvicorn
  - opentelemetry-sdk
  - sentry-sdk
  - auditwheel
  - patchelf
  - pytest
  - pytest-asyncio
  - pytest-django
  - ruff
  - mypy
