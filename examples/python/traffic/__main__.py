# SPDX-License-Identifier: MIT
"""Pushes the shop's jobs until it is interrupted: about ten per second, in waves."""
import contextlib
import itertools
import math
import random
import time

from jobqueue import PushIncomplete, Queue, QueueFull

from . import jobs

TENANTS = ["acme", "globex", "initech", "umbrella"]
CUSTOMERS = ["ada", "grace", "linus", "margaret", "ken", "barbara"]
REGIONS = ["europe", "americas", "asia"]

queue = Queue()
numbers = itertools.count(10_001)


def configure() -> None:
    queue.limit("webhooks", "tenant:*", concurrency=2, rate=20, per=10)
    queue.limit("webhooks", "tenant:acme", concurrency=4, weight=3)
    queue.set_capacity("media", 5000)
    digest = jobs.send_mail.message(to="team@example.com", template="digest")
    queue.schedule("weekly-digest", digest, cron="0 8 * * mon", timezone="America/New_York")


def place_order(trouble: float = 0.004) -> None:
    """Each of the order's three jobs has the chance `trouble` of failing permanently."""

    def usually(good: str, bad: str) -> str:
        return bad if random.random() < trouble else good

    order, cents = next(numbers), random.randrange(500, 30_000)
    country = usually(random.choice(["DE", "FR", "GB", "US"]), "CH")
    to = f"{random.choice(CUSTOMERS)}@example.{usually('com', 'invalid')}"
    jobs.charge_order.push(queue, order, cents, usually("visa-4242", "visa-0002"))
    jobs.create_invoice.using(track=True).push(queue, order, cents, country)
    jobs.send_mail.push(queue, to, "receipt")
    jobs.deliver_webhook.push(queue, random.choice(TENANTS), "order.created")
    if random.random() < 0.05:
        jobs.send_mail.using(delay=600).push(queue, to, "review-request")


def import_catalog() -> None:
    """One tenant's burst exceeds its rate limit, so some of these jobs are blocked for a while."""
    tenant = random.choice(TENANTS)
    queue.push_many(jobs.deliver_webhook.message(tenant, "product.updated") for _ in range(60))


def upload_video() -> None:
    """A chain: each job starts after the previous one."""
    name = f"product-{next(numbers)}"
    queue.chain(
        [
            jobs.convert_video.message(f"{name}.mov"),
            jobs.resize_photo.message(f"{name}.jpg", 640),
            jobs.send_mail.message("studio@example.com", "video-ready"),
        ]
    )


def upload_album() -> None:
    """A batch: independent jobs, and a callback after the last one."""
    photos = (jobs.resize_photo.message(f"photo-{n}.jpg", 1280) for n in range(24))
    queue.batch(photos, then=jobs.send_mail.message("studio@example.com", "album-ready"))


def build_report(to: str = "finance@example.com") -> None:
    """A graph: each job names the jobs that it waits for."""
    members = {region: jobs.fetch_sales.message(region) for region in REGIONS}
    members["merge"] = jobs.merge_sales.using(after=REGIONS).message(REGIONS)
    for extension in ("pdf", "xlsx"):
        members[extension] = jobs.render_report.using(after=["merge"]).message(extension)
    members["send"] = jobs.send_mail.using(after=["pdf", "xlsx"]).message(to, "report")
    queue.graph(members)


def request_refund() -> None:
    """A job with steps. Most refunds are approved in advance, and the others wait for a visitor."""
    refund = jobs.refund_order.push(queue, next(numbers), random.randrange(500, 30_000))
    if random.random() < 0.7:
        refund.signal("approved", {"by": "rules"})


def push_for(second: int) -> None:
    load = 1 + 0.4 * math.sin(second / 110) + 0.2 * math.sin(second / 37)
    for _ in range(round(random.uniform(0, 3) * load)):
        place_order()
    products = random.sample(range(5000), round(3 * load))
    queue.push_many(jobs.index_product.message(product) for product in products)
    for period, push in (
        (31, upload_video),
        (41, request_refund),
        (47, build_report),
        (71, upload_album),
        (97, import_catalog),
    ):
        if second % period == 0:
            push()


def main() -> None:
    configure()
    # Start with some failures, so that there are dead jobs and a failed flow to look at.
    for _ in range(20):
        place_order(trouble=0.3)
    build_report(to="finance@example.invalid")
    jobs.refund_order.push(queue, next(numbers), 4900)
    for second in itertools.count():
        # A visitor may lower a queue's capacity in the dashboard.
        with contextlib.suppress(QueueFull, PushIncomplete):
            push_for(second)
        time.sleep(1)


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()
