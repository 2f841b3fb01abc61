"""Starts Corosync, and replicates sets in a closed process group: see corosync_overview(7) and cpg_mcast_joined(3).

A member with quorum multicasts an element, and confirms it when it is delivered. After a join, all members multicast all that they have.
This would repair a lost message, so the member also checks the promises of virtual synchrony, and ends with a panic if one is broken.
"""
import collections
import json
import os
import select
import signal
import socket
import subprocess
import sys
import time
import zlib

import corosync

NODES = [1, 2, 3]
NODE = int(socket.gethostname().removeprefix("n"))
DIRECTORY = "/var/lib/corosync"
REPORTED_MAX = 100


def require(holds, promise, *evidence):
    if not holds:
        print(f"panic: {promise}\n{evidence}", file=sys.stderr, flush=True)
        sys.exit(2)


class Sets:
    """The sets, in memory and in a file with one element per line."""

    def __init__(self):
        self.elements = collections.defaultdict(set)
        self.file = open(DIRECTORY + "/sets", "a+b")
        self.file.seek(0)
        for line in self.file:
            try:
                key, value = json.loads(line.decode())
            except ValueError:  # a torn write
                continue
            self.elements[key].add(value)
        self.unsaved = True
        self.save()
        os.fsync(os.open(DIRECTORY, os.O_RDONLY))

    def add(self, key, value):
        if value not in self.elements[key]:
            self.elements[key].add(value)
            self.file.write(b"\n" + json.dumps([key, value]).encode())
            self.unsaved = True

    def all(self):
        return [[key, value] for key, values in self.elements.items() for value in sorted(values)]

    def save(self):
        if self.unsaved:
            self.file.flush()
            os.fsync(self.file)
            self.unsaved = False


class History:
    """The deliveries since this process has joined. Each message reports the last deliveries of its sender."""

    def __init__(self):
        self.ids = []
        self.positions = {}
        self.reported = 0
        self.since = {}  # by member: the position at which it has joined
        self.numbers = {}  # by member: the number of its last message since then

    def report(self):
        return self.ids[max(self.reported - 1, len(self.ids) - REPORTED_MAX, 0):]

    def changed(self, members, left, joined):
        require(len(set(members)) == len(members), "a process that has ended is still a member", members)
        for node in NODES:
            if node in left or node in joined or node not in members:
                self.since.pop(node, None)
                self.numbers.pop(node, None)
        for node in members:
            self.since.setdefault(node, len(self.ids))

    def delivered(self, node, name, number, report):
        require(name not in self.positions, "a message is delivered twice", name)
        if node in self.numbers:
            require(number == self.numbers[node] + 1, "the messages of a member have a gap, or a wrong order", name, self.numbers)
        common = [self.positions[other] for other in report if other in self.positions]
        require(common == sorted(common), "two members deliver messages in different orders", name, report, common)
        if node in self.since:
            self.numbers[node] = number
            self.compare(name, report, [position for position in common if position >= self.since[node]])
        self.positions[name] = len(self.ids)
        self.ids.append(name)

    def compare(self, name, report, together):
        """Two members that have stayed together deliver the same messages."""
        if together:
            theirs = report[report.index(self.ids[together[0]]):]
            ours = self.ids[together[0]:together[0] + len(theirs)]
            require(ours == theirs, "two members of one configuration deliver different messages", name, ours, theirs)


class Member:
    def __init__(self):
        self.sets = Sets()
        self.name = f"{NODE}-{os.urandom(3).hex()}"
        self.sent = 0
        self.outbox = collections.deque()  # elements, and the request that waits for them
        self.shares = False  # all elements are due
        self.waiting = {}  # requests by the name of their message
        self.rejoining = None  # the request of this command
        self.answers = []
        self.quorate = False
        self.leader = 0
        self.ring = 0
        self.quorum = corosync.Quorum()
        self.join()

    def join(self):
        self.group = corosync.Group()
        self.history = History()
        self.members = []

    def answer(self, request, outcome="ok", **fields):
        if request:
            self.answers.append((request, {"outcome": outcome, **fields}))

    def voted(self, quorate, leader, ring, nodes):
        print(f"quorum: {quorate}, ring {leader}.{ring:x}, nodes {nodes}", flush=True)
        require(not quorate or 2 * len(nodes) > len(NODES), "a minority has quorum", nodes)
        self.quorate = quorate
        self.leader = leader
        self.ring = ring

    def changed(self, members, left, joined):
        print(f"group: {members}, left {left}, joined {joined}", flush=True)
        self.history.changed(members, left, joined)
        self.members = sorted(members)
        if joined:
            self.shares = True
        if self.rejoining and NODE in left:
            self.group.close()
            self.join()
            self.answer(self.rejoining)
            self.rejoining = None

    def delivered(self, node, message):
        require(message[:8] == b"%08x" % zlib.crc32(message[8:]), "a message is damaged", node, message[:200])
        sender, number, report, elements = json.loads(message[8:])
        name = f"{sender}-{number}"
        require(sender.startswith(f"{node}-"), "a message has a wrong sender", node, name)
        self.history.delivered(node, name, number, report)
        for key, value in elements:
            self.sets.add(key, value)
        self.answer(self.waiting.pop(name, None))

    def send(self):
        if self.rejoining or NODE not in self.members:
            return
        if self.shares:
            self.outbox.append((self.sets.all(), None))
            self.shares = False
        while self.outbox:
            elements, request = self.outbox[0]
            body = json.dumps([self.name, self.sent + 1, self.history.report(), elements]).encode()
            accepted = self.group.send(b"%08x" % zlib.crc32(body) + body)
            if not accepted:
                return
            self.outbox.popleft()
            self.sent += 1
            self.history.reported = len(self.history.ids)
            self.waiting[f"{self.name}-{self.sent}"] = request

    def execute(self, request, function, key, value):
        if not self.quorate:
            self.answer(request, "failed", error="no quorum")
        elif function == "status":
            # The representative of the ring counts as the leader. Only with its id is the number of a ring unique.
            role = "leader" if self.leader == NODE else "follower"
            self.answer(request, value={"role": role, "term": 10 * self.ring + self.leader, "ready": self.members == NODES})
        elif self.rejoining or NODE not in self.members:
            self.answer(request, "failed", error="not in the group")
        elif function == "read":
            self.answer(request, value=sorted(self.sets.elements[key]))
        elif function == "add":
            self.outbox.append(([[key, value]], request))
        elif function == "command" and value == "rejoin":
            self.rejoin(request)
        else:
            self.answer(request, "failed", error="no such function")

    def rejoin(self, request):
        accepted = self.group.leave()
        if accepted:
            self.rejoining = request
        else:
            self.answer(request, "failed", error="Corosync is busy")

    def serve(self):
        listener = socket.create_server(("", 7000))
        clients = {}  # with the start of their next line
        while True:
            services = [self.quorum, self.group]
            readable, _, _ = select.select([*services, listener, *clients], [], [], 0.05 if self.outbox else None)
            for source in readable:
                if source in services:
                    for event, *arguments in source.receive():
                        getattr(self, event)(*arguments)
                elif source is listener:
                    clients[listener.accept()[0]] = b""
                else:
                    self.read(source, clients)
            self.send()
            self.reply()

    def read(self, client, clients):
        try:
            data = client.recv(65536)
        except OSError:
            data = b""
        clients[client] += data
        if not data:
            del clients[client]
            client.close()
        elif data.endswith(b"\n"):
            self.execute(client, *json.loads(clients[client]))
            clients[client] = b""

    def reply(self):
        if self.answers:
            self.sets.save()
        for client, answer in self.answers:
            try:
                client.sendall(json.dumps(answer).encode() + b"\n")
            except OSError:  # the client has given up
                pass
        self.answers = []


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    subprocess.run(["/configure"], check=True)
    daemon = subprocess.Popen(["corosync", "-f"])
    try:
        while daemon.poll() is None and not corosync.running():
            time.sleep(0.1)
        Member().serve()
    finally:
        daemon.terminate()
        print("corosync has ended with", daemon.wait(), flush=True)


main()
