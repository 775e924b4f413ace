# SPDX-License-Identifier: MIT
"""The named arguments of messages, and what stays hidden (rules A10, P4)."""
from pathlib import Path

SHOWN, HIDDEN = False, True  # the body and headers
ORDER = {"customer": 42, "note": "private"}


def test_each_kind_of_message_has_arguments(pool):
    assert pool.run(f"return require '{Path(__file__).parent}/fixtures/arguments.php'") == {
        "message": [ORDER, SHOWN],
        "map": [{"note": "private", "customer.id": 42}, SHOWN],
        "nested sensitive json": [{}, HIDDEN],
        "signed": [ORDER, SHOWN],
        "configured": [ORDER, SHOWN],
        "json": [{"customer": 42}, SHOWN],
        "custom serializer": [{}, SHOWN],
        "email": [{"to": ["ada@example.com"]}, SHOWN],
        "sensitive": [{"user": 1}, HIDDEN],
        "sensitive json": [{"user": 1}, HIDDEN],
        "nested sensitive": [{"note": "private"}, HIDDEN],
        "sensitive stamp": [ORDER, HIDDEN],
        "failed": [{"user": 1}, HIDDEN],
    }
