# SPDX-License-Identifier: MIT
"""Encrypted strings. doc/reference/payload.md specifies the format, which PHP shares.

Error trackers record local variables, so no function raises while one of them holds a key.
"""
from __future__ import annotations

import hashlib
import os
import re
from base64 import b64decode, b64encode
from collections.abc import Callable
from importlib import import_module
from typing import Any

from .. import _core
from ..errors import InvalidSecret, QueueError

# The format is "jq1.KEY_ID.DATA". KEY_ID is the start of the key's SHA-256, and DATA is the nonce
# and the AES-GCM output in base64. Everything before DATA is called the prefix.
CIPHERTEXT = re.compile(r"jq1\.[0-9a-f]{8}\.[A-Za-z0-9+/=]*")
_PREFIX_SIZE, _NONCE_SIZE = len("jq1.01234567."), 12
# Called, in any thread, whenever a secret has been revealed.
reveal_listeners: list[Callable[[], None]] = []


def _configuration_error(message: str) -> QueueError:
    error = QueueError(f"Secret: {message}")
    error.error_code = "configuration"
    return error


def _ciphers() -> dict[str, Any]:
    """Returns a cipher for each key, by the prefix of its ciphertexts."""
    try:
        aes = import_module("cryptography.hazmat.primitives.ciphers.aead").AESGCM
    except ImportError as error:
        raise _configuration_error("cryptography is missing; pip install cryptography") from error
    keys = os.environ.get("JOBQUEUE_KEYS", "").replace(",", " ").split()
    if keys and all(re.fullmatch("[A-Za-z0-9+/]{43}=", key) for key in keys):  # 32 bytes each
        return {f"jq1.{hashlib.sha256(k).hexdigest()[:8]}.": aes(k) for k in map(b64decode, keys)}
    del keys
    raise _configuration_error(
        "JOBQUEUE_KEYS is missing or invalid; set it to comma-separated keys from "
        "`openssl rand -base64 32`"
    )


class Secret(str):
    """An encrypted string for a payload, result or signal. Its text is the ciphertext.

    Secret.of(plaintext) encrypts. Secret(ciphertext) restores one that has arrived as a plain str,
    or raises InvalidSecret. The keys are in $JOBQUEUE_KEYS, and the package cryptography is needed.
    """

    def __new__(cls, secret: str) -> Secret:
        if not isinstance(secret, str) or not CIPHERTEXT.fullmatch(secret):
            raise InvalidSecret(
                "Secret: the value is not a ciphertext; encrypt it with Secret.of()"
            )
        return super().__new__(cls, secret)

    @classmethod
    def of(cls, secret: str) -> Secret:
        """Encrypts with the first key and a random nonce. Raises QueueError if there is no key."""
        if not isinstance(secret, str):
            raise TypeError(f"Secret.of: expected a str, got {type(secret).__name__}")
        prefix, cipher = next(iter(_ciphers().items()))
        nonce = os.urandom(_NONCE_SIZE)
        data = cipher.encrypt(nonce, secret.encode(errors="surrogateescape"), prefix.encode())
        return cls(prefix + b64encode(nonce + data).decode())

    def reveal(self) -> str:
        """Decrypts. Raises QueueError without the key, or InvalidSecret if the text was changed.

        The plaintext is then masked in the stored error, traceback and log of the running attempt.
        """
        prefix = self[:_PREFIX_SIZE]
        if (cipher := _ciphers().get(prefix)) is None:
            raise _configuration_error(f"JOBQUEUE_KEYS lacks the key with the id {prefix[4:-1]}")
        try:
            data = b64decode(self[_PREFIX_SIZE:], validate=True)
            data = cipher.decrypt(data[:_NONCE_SIZE], data[_NONCE_SIZE:], prefix.encode())
            _core.register_secret(data)
            for listener in reveal_listeners.copy():  # other threads may change the list
                listener()
            return data.decode(errors="surrogateescape")
        except (ValueError, import_module("cryptography.exceptions").InvalidTag):
            pass  # not chained, because its traceback can hold the unauthenticated plaintext
        raise InvalidSecret("Secret: authentication failed, because the ciphertext was changed")

    @classmethod
    def __get_pydantic_core_schema__(cls, source: Any, handler: Any) -> Any:
        schemas = import_module("pydantic_core.core_schema")
        return schemas.no_info_after_validator_function(cls, handler(str))
