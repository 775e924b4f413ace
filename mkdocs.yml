# The documentation as a site: ./dev docs. The tree it is made of comes from tools/gen-site.
site_name: jobqueue
docs_dir: build/site/src
site_dir: build/site/html
use_directory_urls: false
strict: true
theme:
  name: mkdocs
  highlightjs: false
markdown_extensions:
  - tables
  - fenced_code
  - toc:
      permalink: true
nav:
  - Overview: index.md
  - Getting started:
      - PHP in two minutes: getting-started/php.md
      - Python in two minutes: getting-started/python.md
      - C in two minutes: getting-started/c.md
      - Concepts: getting-started/concepts.md
      - Guarantees: getting-started/guarantees.md
      - Coming from another queue: getting-started/coming-from.md
      - Building the PHP extension: install-php.md
      - Building the Python package: install-python.md
      - All pages: contents.md
  - Guides:
      - PHP: guides/php.md
      - Python: guides/python.md
      - Laravel: laravel.md
      - Composer: composer.md
      - Command line: guides/command-line.md
      - Forking: guides/forking.md
      - Making a job take effect once: guides/exactly-once.md
  - Operations:
      - Deployment: operations/deployment.md
      - Troubleshooting: operations/troubleshooting.md
      - Worker output: operations/logging.md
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
      - Failure cases: internals/cases.md
      - Performance: internals/performance.md
