# SPDX-License-Identifier: MIT
"""Stand-ins for the services that the shop calls. They sleep instead of working, and some fail."""
import random
import time


class CardDeclined(Exception):
    """The payment provider rejected the card."""


class MailboxUnavailable(Exception):
    """The recipient's mail server rejected the message."""


def wait(typical: float) -> None:
    """Sleeps for about `typical` seconds, and occasionally for much longer, like a real service."""
    time.sleep(typical * random.lognormvariate(0, 0.6))


def post(url: str) -> int:
    wait(0.12)
    if "initech" in url and random.random() < 0.3:
        raise ConnectionResetError(f"{url} closed the connection")
    return 200


def send_mail(to: str) -> str:
    wait(0.08)
    if to.endswith(".invalid"):
        raise MailboxUnavailable("550 5.1.1 the mailbox does not exist")
    return f"<{random.getrandbits(48):x}@shop.example>"


def charge(card: str) -> str:
    wait(0.2)
    if card.endswith("0002"):
        raise CardDeclined("insufficient funds")
    return f"ch_{random.getrandbits(48):x}"


def refund(cents: int) -> str:
    wait(0.3)
    return f"re_{cents}_{random.getrandbits(32):x}"


def tax_rate(country: str) -> float:
    return {"DE": 0.19, "FR": 0.2, "GB": 0.2, "US": 0.0}[country]
