# SPDX-License-Identifier: MIT
"""There are no models, but Django sends post_migrate only to applications with this module."""
