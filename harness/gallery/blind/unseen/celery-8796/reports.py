"""POST /reports/ID orders a report, which a worker writes later."""
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from celery import Celery
from kombu.exceptions import OperationalError

app = Celery("reports", broker="redis://redis")


@app.task(name="write")
def write(number):
    Path(f"/data/{number}").write_text(f"report {number}\n")


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            write.delay(int(self.path.removeprefix("/reports/")))
        except OperationalError as error:
            self.send_error(503, explain=str(error))
            return

        self.send_response(202)
        self.end_headers()


if __name__ == "__main__":
    ThreadingHTTPServer(("", 8080), Handler).serve_forever()
