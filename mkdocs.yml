# Configures the documentation site. Build it with ./dev docs, which first collects the pages with tools/generate/site.
site_name: jobqueue
site_description: Background jobs for PHP and Python, run by a native core
# The release workflow sets these addresses.
site_url: !ENV SITE_URL
repo_url: !ENV REPOSITORY_URL
edit_uri: ""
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
extra_css: [site.css]
plugins:
  - search
  # The built Python package must be importable.
  - mkdocstrings:
      handlers:
        python:
          options:
            extensions: [tools/generate/python_reference.py]
            filters: ["!^_"]
            inherited_members: true
            members_order: [__all__, alphabetical]
            group_by_category: false
            merge_init_into_class: true
            docstring_style: null
            separate_signature: true
            show_signature_annotations: true
            annotations_path: source
            line_length: 80
            show_attribute_values: false
            show_bases: false
            show_overloads: false
            show_root_toc_entry: false
            show_source: false
            show_object_full_path: true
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
      - Laravel in five minutes: getting-started/laravel.md
      - Symfony in five minutes: getting-started/symfony.md
      - Django in five minutes: getting-started/django.md
      - PHP in five minutes: getting-started/php.md
      - Python in five minutes: getting-started/python.md
      - Tutorial: getting-started/tutorial.md
      - Concepts: getting-started/concepts.md
      - Guarantees: getting-started/guarantees.md
  - Features:
      - Defining and pushing jobs: guides/jobs.md
      - Running workers: guides/workers.md
      - Retries, timeouts and dead jobs: guides/retries.md
      - Unique jobs and debouncing: guides/unique-jobs.md
      - Results and progress: guides/results.md
      - Transactions: guides/transactions.md
      - Periodic jobs: guides/schedules.md
      - Limits and fairness: guides/limits.md
      - Chains, batches and graphs: guides/flows.md
      - Durable steps: guides/steps.md
      - Child jobs: guides/child-jobs.md
      - Sagas: guides/sagas.md
      - Calling a language model: guides/language-models.md
      - Pools, weights and autoscaling: guides/scaling.md
      - The dashboard: guides/dashboard.md
      - The command line: guides/command-line.md
      - Selecting and changing jobs: guides/managing-jobs.md
      - Testing: guides/testing.md
      - Debugging: guides/debugging.md
      - Without the PHP extension: guides/without-the-extension.md
      - Errors and traces: guides/observability.md
      - Making a job take effect once: guides/exactly-once.md
      - Forking: guides/forking.md
      - asyncio: guides/asyncio.md
  - Frameworks:
      - Laravel:
          - Configuring and running: frameworks/laravel.md
          - Finding, retrying and cancelling jobs: frameworks/laravel-jobs.md
          - Steps: frameworks/laravel-steps.md
          - Differences from stock Laravel: frameworks/laravel-differences.md
      - Symfony: frameworks/symfony.md
      - Plain PHP: frameworks/php.md
      - Django: frameworks/django.md
      - FastAPI: frameworks/fastapi.md
      - Flask and SQLAlchemy: frameworks/flask.md
      - C: guides/c.md
      - Writing a binding: guides/bindings.md
  - Switching:
      - 'Switching from queue:work': switching/queue-work.md
      - Switching from Horizon: switching/horizon.md
      - Switching from Messenger's transports: switching/messenger.md
      - Switching from db_worker: switching/db-worker.md
      - Switching from Celery: switching/celery.md
      - Switching from other queues: switching/other.md
      - Removing a store: switching/removing.md
  - Operations:
      - Installation: installation.md
      - Deployment: operations/deployment.md
      - Upgrading: operations/upgrading.md
      - Moving to another store: operations/moving.md
      - Capacity planning: operations/capacity.md
      - Runbook: operations/runbook.md
      - Troubleshooting: operations/troubleshooting.md
      - Worker output: operations/logging.md
      - Alerts: operations/alerts.md
      - Prometheus metrics: operations/prometheus.md
      - Failover and outages: operations/failover.md
      - SQLite: operations/sqlite.md
      - Redis: operations/redis.md
      - PostgreSQL: operations/postgresql.md
      - MariaDB and MySQL: operations/mariadb.md
      - Providers and proxies: operations/providers.md
      - Security: security.md
  - Reference:
      - Known limitations: limitations.md
      - Stable interface: reference/interface.md
      - Options: reference/configuration.md
      - DSNs of frameworks and hosting providers: reference/dsn.md
      - Error codes: reference/errors.md
      - Job states: reference/job-states.md
      - Payload and message format: reference/payload.md
      - JSON output of commands: reference/json.md
      - Glossary: reference/glossary.md
      - Commands: reference/commands.md
      - PHP API: reference/php.md
      - Python API: reference/python.md
      - C API: reference/c.md
      - Changelog: changelog.md
      - All pages: contents.md
  - Internals:
      - Architecture: internals/architecture.md
      - Mechanisms: internals/mechanisms.md
      - Dependencies: internals/dependencies.md
      - Writing a driver: internals/driver-contract.md
      - Changing stored formats: internals/migrations.md
      - Coordination: internals/coordination.md
      - Flows: internals/flows.md
      - Steps: internals/steps.md
      - Performance: internals/performance.md
      - Test evidence: internals/evidence.md
      - Releasing: internals/releasing.md
      - Rules:
          - internals/rules/README.md
          - internals/rules/a-messages.md
          - internals/rules/b-push.md
          - internals/rules/c-leases.md
          - internals/rules/d-outcomes.md
          - internals/rules/e-retry.md
          - internals/rules/f-dead-jobs.md
          - internals/rules/g-worker.md
          - internals/rules/h-unix-signals.md
          - internals/rules/i-timeouts.md
          - internals/rules/j-exit-codes.md
          - internals/rules/k-connections.md
          - internals/rules/l-control.md
          - internals/rules/m-events.md
          - internals/rules/n-monitoring.md
          - internals/rules/o-fencing.md
          - internals/rules/p-security.md
          - internals/rules/s-steps.md
          - internals/rules/t-schedules.md
          - internals/rules/u-limits.md
          - internals/rules/v-flows.md
          - internals/rules/w-scaling.md
          - internals/rules/x-dashboard.md
