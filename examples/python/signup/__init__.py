# SPDX-License-Identifier: MIT
"""A sign-up page that sends emails, resizes pictures and writes a report in the background."""
