"""The jobs and callbacks: "Jobs", "Results" and "Exceptions & Retries" of the manual."""
import os
import signal
import time

from rq import get_current_job

from ledger import note

RETRIES = 2


class Refusal(Exception):
    """A planned failure."""


def work(kind):
    job = get_current_job()
    note("started", id=job.id)
    if kind == "failing" or kind == "flaky" and job.retries_left == RETRIES:
        raise Refusal()
    if kind == "dying":
        os.kill(os.getpid(), signal.SIGKILL)
    time.sleep({"slow": 1.5, "overlong": 5}.get(kind, 0.05))
    job.meta["progress"] = 100
    job.save_meta()
    note("done", id=job.id)
    return job.id


def on_success(job, connection, result, *args, **kwargs):
    note("succeeded", id=job.id)


def wait():
    time.sleep(4)
