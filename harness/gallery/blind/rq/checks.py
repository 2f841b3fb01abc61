"""The invariants: "Job Registries", "Results", "Retrieving Worker Information" and "Sending Commands to Worker" of the manual.

"Dealing with Interruptions" promises nothing for the job of a worker that is killed forcefully. So each such end
of a worker, and each BLPOP without an answer, excuses the loss of one job.
"""
import threading
import time

from rq import Queue, Worker
from rq.command import send_stop_job_command
from rq.exceptions import InvalidJobOperation
from rq.job import Job

import jobs
from ledger import Ledger

ENDED = ("finished", "failed", "canceled")


def reaches(job, status, seconds):
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        if job.get_status() == status:
            return True
        time.sleep(0.25)
    return False


class Checker:
    def __init__(self, connection, queues):
        self.connection = connection
        self.queues = queues
        self.ledger = Ledger()
        self.lock = threading.Lock()
        self.settled = set()  # ids of the jobs that have ended correctly

    def accepted(self):
        with self.lock:
            self.ledger.update()
            return {id: events for id, events in self.ledger.jobs.items() if "accepted" in events}

    def unsettled(self):
        ids = [id for id in self.accepted() if id not in self.settled]
        return dict(zip(ids, Job.fetch_many(ids, connection=self.connection)))

    def forbidden(self):
        """Jobs that ran too often, too early, or after a timely cancellation. The scheduler has a precision of one second."""
        accepted = self.accepted()
        for id, events in accepted.items():
            plan = events["accepted"][0]
            starts = events.get("started")
            if not starts:
                continue
            if len(starts) > plan["runs"]:
                yield f"{id} ran {len(starts)} times"
            if starts[0]["time"] < plan["due"] - 1:
                yield f"{id} ran too early"
            if "canceled" in events and events["canceled"][0]["time"] < plan["due"] - 1:
                yield f"{id} ran although it was canceled"
            for parent in plan["after"]:
                done = accepted[parent].get("done")
                if not plan["allow_failure"] and (not done or done[0]["time"] > starts[0]["time"]):
                    yield f"{id} ran before its dependency {parent}"

    def waiting(self):
        """Jobs that still wait or run."""
        for queue in self.queues:
            places = {"queued": queue, "started": queue.started_job_registry, "scheduled": queue.scheduled_job_registry}
            for name, place in places.items():
                ids = place.get_job_ids()
                if ids:
                    yield f"{queue.name} has {len(ids)} {name} jobs, such as {ids[0]}"

    def lost(self):
        """Jobs that have not ended, although their dependencies allow it."""
        statuses = {id: job and job.get_status(refresh=False) for id, job in self.unsettled().items()}
        excuses = sorted(self.ledger.troubles)
        stuck = []
        for id, status in statuses.items():
            plan = self.ledger.jobs[id]["accepted"][0]
            enough = ("finished", "failed") if plan["allow_failure"] else ("finished",)
            blocked = any(statuses.get(parent, "finished") not in enough for parent in plan["after"])
            if status not in ENDED and not blocked:
                stuck.append((plan["due"], id, status))
        for due, id, status in sorted(stuck, reverse=True):
            if status and excuses and excuses[-1] > due - 1:
                excuses.pop()
            else:
                yield f"{id} is {status or 'missing'}"

    def results(self):
        """Jobs that have ended, and whose status does not fit their registry, their result or the ledger."""
        for id, job in self.unsettled().items():
            status = job and job.get_status(refresh=False)
            if status not in ENDED:
                continue
            events = self.ledger.jobs[id]
            queue = Queue(job.origin, connection=self.connection)
            if id not in getattr(queue, status + "_job_registry"):
                yield f"{id} is {status}, but not in this registry"
            elif status == "finished" and (job.return_value() != id or "done" not in events):
                yield f"{id} is finished with the result {job.return_value()}"
            elif status == "finished" and job.success_callback and "succeeded" not in events:
                yield f"{id} is finished without its callback"
            elif status == "failed" and not job.exc_info:
                yield f"{id} is failed without a cause"
            elif status == "failed" and job.retries_left:
                yield f"{id} is failed with {job.retries_left} retries left"
            elif status == "finished":
                self.settled.add(id)

    def workers(self):
        """Workers that are not listed, take no job, or do not stop a job on request."""
        self.accepted()
        for host in ("worker1", "worker2"):
            queue = Queue("probe-" + host, connection=self.connection)
            job = queue.enqueue(jobs.wait, ttl=10)
            if not reaches(job, "started", 4):
                yield f"{host} takes no job"
                continue
            self.accepted()
            if self.ledger.running.get(host) not in [worker.name for worker in Worker.all(queue=queue)]:
                yield f"{host} works, but is not listed"
            time.sleep(0.25)
            try:
                send_stop_job_command(self.connection, job.id)
            except InvalidJobOperation as error:
                yield f"{host}: {error}"
                continue
            if not reaches(job, "stopped", 2):
                yield f"{host} ignores the command to stop a job"
