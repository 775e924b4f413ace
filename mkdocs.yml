# Configures the documentation site. Build it with ./dev docs, which first collects the pages with tools/gen-site.
site_name: jobqueue
site_description: Background jobs for PHP and Python, run by a native core
docs_dir: build/site/src
site_dir: build/site/html
use_directory_urls: false
strict: true
theme:
  name: material
  font: false
  icon:
    logo: material/tray-full
  features:
    - navigation.tabs
    - navigation.top
    - content.tabs.link
    - content.code.copy
    - search.highlight
    - search.suggest
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: indigo
      toggle: {icon: material/weather-night, name: Switch to the dark theme}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: indigo
      toggle: {icon: material/weather-sunny, name: Switch to the light theme}
plugins:
  - search
markdown_extensions:
  - tables
  - toc:
      permalink: true
  - pymdownx.highlight:
      # Most PHP samples omit the opening tag.
      extend_pygments_lang:
        - {name: php, lang: php, options: {startinline: true}}
  - pymdownx.superfences
  - pymdownx.tabbed:
      alternate_style: true
nav:
  - Overview: index.md
  - Getting started:
      - PHP in two minutes: getting-started/php.md
      - Python in two minutes: getting-started/python.md
      - C in two minutes: getting-started/c.md
      - Concepts: getting-started/concepts.md
      - Guarantees: getting-started/guarantees.md
      - Known limitations: limitations.md
      - Switching from Horizon: getting-started/from-horizon.md
      - Coming from another queue: getting-started/coming-from.md
      - Switching from Celery: getting-started/from-celery.md
      - Switching from Messenger: getting-started/from-messenger.md
      - Building from source: getting-started/building.md
      - Building the PHP extension: install-php.md
      - Building the Python package: install-python.md
      - All pages: contents.md
  - Guides:
      - PHP: guides/php.md
      - Python: guides/python.md
      - FastAPI: guides/fastapi.md
      - Django: guides/django.md
      - Laravel: laravel.md
      - Symfony: symfony.md
      - Composer: composer.md
      - Command line: guides/command-line.md
      - Dashboard: guides/dashboard.md
      - Limits and fairness: guides/limits.md
      - Chains, batches and graphs: guides/flows.md
      - Durable steps: guides/steps.md
      - Weighted queues, autoscaling and pools: guides/scaling.md
      - Periodic jobs: guides/schedules.md
      - Forking: guides/forking.md
      - Errors and traces: guides/observability.md
      - Making a job take effect once: guides/exactly-once.md
  - Operations:
      - Deployment: operations/deployment.md
      - Upgrading: operations/upgrading.md
      - Capacity planning: operations/capacity.md
      - Troubleshooting: operations/troubleshooting.md
      - Worker output: operations/logging.md
      - Prometheus metrics: operations/prometheus.md
      - Failover and outages: operations/failover.md
      - SQLite: operations/sqlite.md
      - Redis: operations/redis.md
      - PostgreSQL: operations/postgresql.md
      - MariaDB and MySQL: operations/mariadb.md
      - Security: security.md
  - Reference:
      - Glossary: reference/glossary.md
      - Commands: reference/commands.md
      - Options: reference/configuration.md
      - DSNs: reference/dsn.md
      - Errors: reference/errors.md
      - Job states: reference/job-states.md
      - Payloads: reference/payload.md
      - Behaviour: reference/behaviour.md
      - PHP API: reference/php.md
      - Python API: reference/python.md
      - C API: reference/c.md
      - Changelog: changelog.md
  - Internals:
      - Architecture: internals/architecture.md
      - Mechanisms: internals/mechanisms.md
      - Writing a driver: internals/driver-contract.md
      - Changing stored formats: internals/migrations.md
      - Coordination: internals/coordination.md
      - Flows: internals/flows.md
      - Steps: internals/steps.md
      - Failure cases: internals/cases.md
      - Performance: internals/performance.md
      - Test evidence: internals/evidence.md
