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
      - PHP in two minutes: start/php.md
      - Python in two minutes: start/python.md
      - C in two minutes: start/c.md
      - Concepts: concepts.md
      - Guarantees: guarantees.md
      - Coming from another queue: coming-from.md
      - Building the PHP extension: install-php.md
      - Building the Python package: install-python.md
      - All pages: contents.md
  - Guides:
      - PHP: php.md
      - Python: python.md
      - Laravel: laravel.md
      - Composer: composer.md
      - Command line: console.md
      - Forking: forking.md
      - Making a job take effect once: exactly-once.md
  - Operations:
      - Deployment: deploy.md
      - Troubleshooting: trouble.md
      - Worker output: output.md
      - Failover and outages: failover.md
      - SQLite: stores/sqlite.md
      - Redis: stores/redis.md
      - PostgreSQL: stores/postgresql.md
      - MariaDB and MySQL: stores/mariadb.md
      - Security: security.md
  - Reference:
      - Glossary: glossary.md
      - Commands: commands.md
      - Options: configuration.md
      - DSNs: dsn.md
      - Errors: errors.md
      - Job states: job-states.md
      - Payloads: payload.md
      - Behaviour: behaviour.md
      - PHP API: reference/php.md
      - Python API: reference/python.md
      - C API: reference/c.md
      - Changelog: changelog.md
  - Internals:
      - Architecture: architecture.md
      - Mechanisms: mechanisms.md
      - Writing a driver: driver-contract.md
      - Failure cases: cases.md
      - Performance: performance.md
