"""A worker script as in "Performance Notes" and "Running the Scheduler" of the manual, with short intervals."""
import os
import socket

import redis
import rq.worker

import jobs  # noqa: F401 (preloaded)
from ledger import note

rq.worker.DEFAULT_MAINTENANCE_TASK_INTERVAL = 20  # instead of ten minutes


class Redis(redis.Redis):
    """Records each failed BLPOP, because Redis may have removed a job that the worker never got."""

    def blpop(self, *args, **kwargs):
        try:
            return super().blpop(*args, **kwargs)
        except redis.RedisError:
            if os.environ["EXCUSE_BLPOP"] == "yes":
                note("pop-failed")
            raise


class Worker(getattr(rq.worker, os.environ.get("WORKER_CLASS", "Worker"))):
    asked_to_stop = False

    def handle_warm_shutdown_request(self):
        self.asked_to_stop = True
        super().handle_warm_shutdown_request()


def main():
    host = socket.gethostname()
    # Each worker also has queues of its own, so that one cannot hide a hang of the other.
    queues = ["probe-" + host, "high", "default", host]
    worker = Worker(queues, connection=Redis("redis"), default_worker_ttl=45, job_monitoring_interval=5)
    note("up", host=host, name=worker.name)
    worker.work(with_scheduler=True)
    if worker.asked_to_stop:
        note("down", host=host)


main()
