"""A shared file that records what has happened, outside of Redis."""
import json
import time

PATH = "/ledger/events"


def note(event, **fields):
    line = json.dumps({"event": event, "time": time.time(), **fields}) + "\n"
    with open(PATH, "ab", buffering=0) as file:
        file.write(line.encode())


class Ledger:
    """Reads the file piece by piece."""

    def __init__(self):
        self.offset = 0
        self.jobs = {}  # id -> event -> entries
        self.running = {}  # host -> name of its worker
        self.troubles = []  # times at which a worker may have lost the job in its hands

    def update(self):
        with open(PATH, "ab+") as file:
            file.seek(self.offset)
            data = file.read()
        data = data[: data.rfind(b"\n") + 1]
        self.offset += len(data)
        for line in data.splitlines():
            self.add(json.loads(line))

    def add(self, entry):
        event = entry["event"]
        if event == "pop-failed" or event == "up" and entry["host"] in self.running:
            self.troubles.append(entry["time"])
        if event == "up":
            self.running[entry["host"]] = entry["name"]
        elif event == "down":
            del self.running[entry["host"]]
        elif "id" in entry:
            self.jobs.setdefault(entry["id"], {}).setdefault(event, []).append(entry)
