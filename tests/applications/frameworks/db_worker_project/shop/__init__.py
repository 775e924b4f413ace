# SPDX-License-Identifier: MIT
"""The application of the project that switches from db_worker."""
