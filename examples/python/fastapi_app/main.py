# SPDX-License-Identifier: MIT
"""A FastAPI application that builds reports in the background; see doc/frameworks/fastapi.md."""
from fastapi import FastAPI, HTTPException, Query
from fastapi.responses import JSONResponse

from jobqueue import JobDead, NotFound, Queue, StoreError, WaitTimeout, Worker, task

app = FastAPI()
queue = Queue()  # $JOBQUEUE_DSN, or by default sqlite:jobqueue.db


@task("report.build", track=True, tries=3, timeout=60)  # track keeps the result for an hour
async def build_report(year: int) -> dict[str, str]:
    return {"title": f"Sales in {year}"}


worker = Worker(queue, tasks=[build_report])


@app.post("/reports", status_code=202)
async def create_report(year: int = Query(ge=1, le=9999)):
    return {"id": await build_report.apush(queue, year=year)}


@app.get("/reports/{id}")
async def read_report(id: str, wait: float = Query(0, ge=0, le=30)):
    try:
        return await queue.await_(id, timeout=wait)
    except WaitTimeout:
        return JSONResponse({"id": id}, status_code=202)
    except (NotFound, ValueError):  # ValueError: not a valid job id
        raise HTTPException(404, "There is no such report.") from None
    except JobDead:
        raise HTTPException(500, "The report could not be built.") from None


@app.exception_handler(StoreError)
async def queue_unavailable(request, error):
    return JSONResponse({"detail": "Please try again later."}, status_code=503)
