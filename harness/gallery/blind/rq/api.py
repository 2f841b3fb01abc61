"""The producer: "Enqueueing Jobs", "Job dependencies", "Scheduling Jobs", "Retrying Failed Jobs" and "Canceling a Job" of the manual."""
import random
import socketserver
import sys
import time
import uuid
from datetime import timedelta

from redis import Redis, RedisError
from rq import Queue, Retry
from rq.job import Dependency

import checks
import jobs
from ledger import note

connection = Redis("redis", socket_timeout=10)
queues = [Queue(name, connection=connection) for name in ["high", "default", "worker1", "worker2"]]


def new_id(kind):
    return f"{kind}-{uuid.uuid4().hex[:12]}"


def submit(kind, delay=0, after=(), allow_failure=False, **options):
    queue = random.choice(queues)
    options = {"job_id": new_id(kind), "job_timeout": 10, "result_ttl": 3600, "on_success": jobs.on_success, **options}
    if after:
        options["depends_on"] = Dependency(jobs=list(after), allow_failure=allow_failure)
    due = time.time() + delay
    if delay:
        job = queue.enqueue_in(timedelta(seconds=delay), jobs.work, kind, **options)
    else:
        job = queue.enqueue(jobs.work, kind, **options)
    runs = 1 + (job.retries_left or 0)
    note("accepted", id=job.id, due=due, runs=runs, after=[parent.id for parent in after], allow_failure=allow_failure)
    return job


def bulk():
    due = time.time()
    data = [Queue.prepare_data(jobs.work, ("bulk",), job_id=new_id("bulk"), timeout=10, result_ttl=3600) for _ in range(2)]
    for job in random.choice(queues).enqueue_many(data):
        note("accepted", id=job.id, due=due, runs=1, after=[], allow_failure=False)


def cancel():
    job = submit("canceled", delay=5)
    job.cancel()
    note("canceled", id=job.id)


SCENARIOS = [
    lambda: submit("plain"),
    lambda: submit("plain", at_front=True),
    lambda: submit("slow"),
    lambda: submit("slow", retry=Retry(max=jobs.RETRIES)),
    lambda: submit("scheduled", delay=random.randint(2, 6)),
    lambda: submit("scheduled", delay=random.randint(2, 6)),
    lambda: submit("flaky", retry=Retry(max=jobs.RETRIES, interval=2)),
    lambda: submit("failing", retry=Retry(max=jobs.RETRIES)),
    lambda: submit("overlong", job_timeout=1),
    lambda: submit("dying"),
    lambda: submit("dependent", after=[submit("plain"), submit("plain")]),
    lambda: submit("dependent", after=[submit("failing")], allow_failure=True),
    bulk,
    cancel,
]


def enqueue():
    random.choice(SCENARIOS)()
    return []


def enqueue_plain():
    submit("plain")
    return []


checker = checks.Checker(connection, queues)
REQUESTS = {
    "enqueue": enqueue,
    "enqueue-plain": enqueue_plain,
    "forbidden": checker.forbidden,
    "waiting": checker.waiting,
    "lost": checker.lost,
    "results": checker.results,
    "workers": checker.workers,
}


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        word = self.rfile.readline().decode().strip()
        if word not in REQUESTS:
            return
        try:
            lines = [*REQUESTS[word](), "end"]
        except RedisError as error:
            print(f"error: {word}: {error}", file=sys.stderr)
            return
        self.wfile.write("".join(line + "\n" for line in lines).encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


Server(("", 8080), Handler).serve_forever()
