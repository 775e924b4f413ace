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
  - Start:
      - PHP in two minutes: start/php.md
      - Python in two minutes: start/python.md
      - C in two minutes: start/c.md
      - The words: concepts.md
      - Guarantees: guarantees.md
      - Coming from another queue: coming-from.md
      - Laravel: laravel.md
      - Composer: composer.md
      - All pages: contents.md
  - Use:
      - PHP: php.md
      - Python: python.md
      - Forking: forking.md
      - Command line: console.md
      - Job states: job-states.md
      - Making a job take effect once: exactly-once.md
      - Payloads: payload.md
  - Operate:
      - Deploying: deploy.md
      - Failover and outages: failover.md
      - Trouble: trouble.md
      - Output: output.md
      - SQLite: stores/sqlite.md
      - Redis: stores/redis.md
      - PostgreSQL: stores/postgresql.md
      - MariaDB: stores/mariadb.md
      - Security: security.md
      - Changes: changelog.md
  - Look up:
      - Commands: commands.md
      - Options: configuration.md
      - DSNs: dsn.md
      - Errors: errors.md
      - Rules: behaviour.md
      - PHP: reference/php.md
      - Python: reference/python.md
      - C: reference/c.md
  - Inside:
      - Architecture: architecture.md
      - Mechanisms: mechanisms.md
      - Writing a driver: driver-contract.md
      - Failures met elsewhere: cases.md
      - Performance: performance.md
      - The PHP extension: install-php.md
      - The Python package: install-python.md
