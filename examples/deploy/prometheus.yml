# SPDX-License-Identifier: MIT
# Scrapes `jobqueue serve --token-file=/etc/jobqueue/token`. See doc/operations/alerts.md.
rule_files:
  - prometheus-alerts.yml

scrape_configs:
  - job_name: jobqueue
    scrape_interval: 15s
    authorization:
      credentials_file: /etc/jobqueue/token
    static_configs:
      - targets: ["127.0.0.1:8079"]
