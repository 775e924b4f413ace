# SPDX-License-Identifier: MIT
"""The application's own database connections, as opposed to those of the store."""
