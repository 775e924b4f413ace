# SPDX-License-Identifier: MIT
"""The shop's tasks and its worker."""
import random
from typing import Any

from jobqueue import Job, Queue, Worker, task

from . import services


@task("order.charge", dont_retry=[services.CardDeclined])
def charge_order(order: int, cents: int, card: str) -> dict[str, Any]:
    return {"charge": services.charge(card), "cents": cents}


@task("invoice.create", tries=3, backoff=[1, 2])
def create_invoice(order: int, cents: int, country: str) -> dict[str, Any]:
    services.wait(0.05)
    return {"file": f"invoices/{order}.pdf", "tax": round(cents * services.tax_rate(country))}


@task("search.index")
def index_product(product: int) -> None:
    services.wait(0.02)


@task("mail.send", queue="mail", tries=2, backoff=[2])
def send_mail(to: str, template: str) -> str:
    return services.send_mail(to)


@task("webhook.deliver", queue="webhooks", group="tenant", tries=4, backoff=[2, 10, 30])
def deliver_webhook(tenant: str, event: str) -> int:
    return services.post(f"https://{tenant}.example/hooks")


@task("photo.resize", queue="media")
def resize_photo(file: str, width: int) -> str:
    services.wait(0.4)
    return f"{width}/{file}"


@task("video.convert", queue="media", track=True, timeout=300)
def convert_video(job: Job, file: str) -> dict[str, Any]:
    for segment in range(20):
        job.raise_if_interrupted()
        job.progress(segment * 5, f"segment {segment + 1} of 20")
        services.wait(1)
    return {"file": file.replace(".mov", ".mp4"), "bytes": random.randrange(10**7, 10**8)}


@task("sales.fetch", queue="reports")
def fetch_sales(region: str) -> int:
    services.wait(2)
    return random.randrange(1000, 9000)


@task("sales.merge", queue="reports")
def merge_sales(job: Job, regions: list[str]) -> dict[str, Any]:
    services.wait(1)
    return {region: job.result_of(region) for region in regions}


@task("report.render", queue="reports")
def render_report(extension: str) -> str:
    services.wait(2)
    return f"reports/sales.{extension}"


@task("order.refund", track=True)
def refund_order(job: Job, order: int, cents: int) -> str:
    """Waits for the signal "approved". A visitor can send it from the job's page."""
    job.step("check-return", lambda: {"order": order, "condition": "unopened"})
    job.call("notify", send_mail, "support@example.com", "refund-request")
    job.wait_for("approved")
    refund: str = job.step("pay", services.refund, cents)
    job.sleep("settle", 20)
    job.call("confirm", send_mail, "ada@example.com", "refunded")
    return refund


@task("rates.refresh", every=30)
def refresh_rates() -> None:
    services.wait(0.3)


@task("carts.expire", cron="*/5 * * * *")
def expire_carts() -> None:
    services.wait(0.5)


@task("backup.create", queue="reports", cron="30 2 * * *", timezone="Europe/Berlin")
def create_backup() -> None:
    services.wait(5)


worker = Worker(
    Queue(),
    tasks=[
        charge_order,
        create_invoice,
        index_product,
        send_mail,
        deliver_webhook,
        resize_photo,
        convert_video,
        fetch_sales,
        merge_sales,
        render_report,
        refund_order,
        refresh_rates,
        expire_carts,
        create_backup,
    ],
)
