# SPDX-License-Identifier: MIT
import httpx

from jobqueue import ChildFailed, Job, NotRetryable, task

api = httpx.AsyncClient(base_url="http://127.0.0.1:8001")


@task("page.summarize", group="tenant", priority=0)
async def summarize(job: Job, tenant: str, text: str) -> str | None:
    response = await api.post("/summaries", json={"text": text})
    if response.status_code == 429:
        job.throttle(float(response.headers["Retry-After"]))
        return None
    if response.status_code == 422:
        raise NotRetryable(response.json()["error"])
    response.raise_for_status()
    return response.json()["summary"]


@task("document.process")
async def process(job: Job, tenant: str, pages: list[str]) -> list[str | None]:
    children = [summarize.message(tenant, text) for text in pages]
    try:
        summaries = await job.acall_all("pages", children)
    except ChildFailed as failure:
        summaries = [failure.results.get(number) for number in range(len(pages))]
    print(f"finished {len(summaries)} pages for {tenant}")
    return summaries
