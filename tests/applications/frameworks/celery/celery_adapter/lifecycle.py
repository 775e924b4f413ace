# SPDX-License-Identifier: MIT
"""Records its life cycle, and has a task that needs the threads which were started at import.

$LIBRARY names the module that provides its class.
"""
import asyncio
import atexit
import importlib
import json
import logging.handlers
import os
import queue
import socket
import sys
import threading

from celery import bootsteps, signals

app = importlib.import_module(os.environ["LIBRARY"]).Celery(**json.loads(os.environ["SETTINGS"]))


def record(text):
    with open("ledger", "a") as ledger:
        print(f"{text}@{os.getpid()}", file=ledger)


def record_signal(signal, **_):
    record(signal.name)


record("import")
atexit.register(record, "exit")
for name in """celeryd_init worker_init celeryd_after_setup worker_ready worker_process_init
        worker_shutting_down worker_process_shutdown worker_shutdown""".split():
    getattr(signals, name).connect(record_signal)

port = socket.create_server(("127.0.0.1", 0))
loop = asyncio.new_event_loop()
asyncio.set_event_loop(loop)
threading.Thread(target=loop.run_forever, daemon=True).start()

records = queue.Queue()
logging.getLogger("audit").addHandler(logging.handlers.QueueHandler(records))
listener = logging.handlers.QueueListener(records, logging.FileHandler("audit.log"))
listener.start()
atexit.register(listener.stop)

stopping = threading.Event()
signals.worker_shutting_down.connect(lambda **_: stopping.set(), weak=False)


@signals.celeryd_after_setup.connect
def add_queue(instance, **_):
    instance.app.amqp.queues.select_add("added")


class Step(bootsteps.StartStopStep):
    def start(self, worker):
        record("start")

    def stop(self, worker):
        assert asyncio.get_event_loop() is loop
        record("stop")


app.steps["worker"].add(Step)


@app.task(name="work")
def work():
    record("started")
    asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loop).result(20)
    if stopping.wait(20):
        logging.getLogger("audit").error("finished")


@app.task(name="leave")
def leave():
    sys.exit(3)


if __name__ == "__main__":
    app.worker_main(["worker", "-Qcelery"])
