#!/usr/bin/env python3
"""A client for raftlab that uses Redis or Valkey: a single node, a primary with replicas, or a cluster.

It needs only the standard library. Variables: REDIS_PASSWORD, and REDIS_FIXED=yes if no replica ever takes over from the primary. With
Sentinel and Redis 6.2, the client also reports which node is the primary.
Adapt the function `execute` if your application uses other commands.
"""
import json
import os
import select
import socket
import sys
import time

CAS = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) return 1 end return 0"
HELLO = "__sentinel__:hello"  # the channel to which each Sentinel subscribes on the nodes that it watches
ELSEWHERE = ("READONLY", "MOVED", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "ASK", "TRYAGAIN")  # another node may execute the command
BACKGROUND = {"snapshot": ("BGSAVE", "rdb_bgsave_in_progress", "rdb_last_bgsave_status"),
              "rewrite": ("BGREWRITEAOF", "aof_rewrite_in_progress", "aof_last_bgrewrite_status")}


def execute(node, op):
    function, key = op["function"], op["key"]
    if function == "get":
        return {"value": on_primary(node, "GET", key)}
    if function == "put":
        on_primary(node, "SET", key, op["value"])
    elif function == "delete":
        on_primary(node, "DEL", key)
    elif function == "cas":  # write the new value if the key holds the expected value
        return {"swapped": on_primary(node, "EVAL", CAS, "1", key, op["expect"], op["value"]) == 1}
    elif function == "status":
        return {"value": status(node, op.get("endpoints", {}))}
    elif function == "command" and op["value"] in BACKGROUND:
        in_background(node, *BACKGROUND[op["value"]])
    else:
        raise Refused("unknown function")
    return {}


def in_background(node, command, running, result):
    """Starts a command that returns at once, and waits for its result in INFO."""
    node.call([command])
    while True:
        info = node.call(["INFO", "persistence"])[0].split()
        if running + ":0" in info and "aof_rewrite_scheduled:0" in info:
            break
        if time.monotonic() > node.deadline:
            raise Refused(command + " has not ended in time")
        time.sleep(0.02)
    if result + ":ok" not in info:
        raise Refused(command + " has failed")


def on_primary(node, *command):
    """Executes the command, and returns its result if the node is a primary. A replica refuses writes, but reads old values.

    In a transaction, the role and the result belong to the same moment.
    """
    role, result = node.call(["MULTI"], ["ROLE"], command, ["EXEC"])[-1]
    if isinstance(result, Exception):
        raise result
    if role[0] != "master":
        raise Elsewhere("this node is a replica")
    return result


def status(node, endpoints):
    """Returns the role of the node. The term is the epoch of Sentinel, which increases when a replica takes over."""
    role, cluster = node.call(["ROLE"], ["INFO", "cluster"])
    if "cluster_enabled:1" in cluster:
        advice = ", so delete no-failover and REDIS_FIXED from x-raftlab" if os.environ.get("REDIS_FIXED") == "yes" else ""
        raise Refused("a cluster has several primaries" + advice)
    leads, term = role[0] == "master", 1
    if os.environ.get("REDIS_FIXED") == "yes":
        if node.call(["PUBSUB", "NUMSUB", HELLO])[0][1]:
            raise Refused("a Sentinel watches this node, so delete no-failover and REDIS_FIXED from x-raftlab")
    else:
        address, term = node.sentinel()
        if address not in node.is_me:
            node.is_me[address] = means(address, node, endpoints)
        if leads and not node.is_me[address]:  # after a partition, the old primary does not know yet that Sentinel has replaced it
            return {"role": "unknown", "term": term}
        if leads and not role[2]:  # without a replica, Sentinel could not replace this node
            return {"role": "leader", "term": term, "ready": False}
    return {"role": "leader" if leads else "follower", "term": term}


def means(address, node, endpoints):
    """Reports whether an address that Sentinel announces means this node. With announce-hostnames, or behind NAT, it is not the address at
    which the client reaches the node: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/#ip-addresses-and-dns-names
    """
    me = node.describe(endpoints)
    if address in me["addresses"]:
        return True
    described = [me]
    for endpoint in sorted(set(endpoints.values()) - {node.endpoint}):
        try:
            other = Node(endpoint, time.monotonic() + (node.deadline - time.monotonic()) / 3)
            with other.socket:
                described.append(other.describe(endpoints))
        except (OSError, Refused):  # this node is down or paused
            continue
        if address in described[-1]["addresses"]:
            return False
    # For any other name, such as that of the container: a replica that is connected to the address has the replication id of its owner.
    # A replica that feeds another one passes on the id of its primary, so the id proves nothing then.
    chained = any(other["role"] != "master" and other.get("connected_slaves", "0") != "0" for other in described)
    for replica in described:
        if not chained and replica.get("master_link_status") == "up" and f"{replica['master_host']}:{replica['master_port']}" == address:
            return me["role"] == "master" and me["master_replid"] == replica["master_replid"]
    raise Refused(f"Sentinel calls the primary {address}, but no node that answers has this address, and no replica is connected to it")


class Refused(Exception):
    """The operation was not executed."""


class Elsewhere(Refused):
    """The operation was not executed, but another node may execute it."""


class Node:
    """A connection to one node, in the protocol of Redis."""

    def __init__(self, endpoint, deadline):
        host, port = endpoint.rsplit(":", 1)
        self.endpoint, self.received, self.deadline = endpoint, b"", deadline
        self.hello, self.announced = None, None
        self.is_me = {}  # by address; the addresses of a node change only when it restarts, which ends this connection
        try:
            self.socket = socket.create_connection((host, port), max((deadline - time.monotonic()) / 3, 0.001))
            if os.environ.get("REDIS_PASSWORD"):
                self.call(["AUTH", os.environ["REDIS_PASSWORD"]])
        except OSError as error:
            raise Elsewhere(f"{endpoint}: {error}")

    def describe(self, endpoints):
        """Returns the fields of INFO replication, and in "addresses" those by which others may know this node."""
        client, replication = self.call(["CLIENT", "INFO"], ["INFO", "replication"])  # CLIENT INFO exists since Redis 6.2
        host, port = client.split("laddr=")[1].split()[0].rsplit(":", 1)
        try:
            pairs, = self.call(["CONFIG", "GET", "replica-announce-*"])
        except Refused:  # the command may be forbidden
            pairs = []
        announce = {name.rsplit("-")[-1]: value for name, value in zip(pairs[::2], pairs[1::2]) if value not in ("", "0", None)}
        addresses = {f"{host}:{port}", f"{announce.get('ip', host)}:{announce.get('port', port)}"}
        addresses |= {f"{name}:{port}" for name, endpoint in endpoints.items() if endpoint == self.endpoint}
        return {**dict(line.split(":", 1) for line in replication.splitlines() if ":" in line), "addresses": addresses}

    def sentinel(self):
        """Returns the address of the primary and the epoch, which every Sentinel announces to each node every two seconds."""
        if not self.hello:
            self.hello = Node(self.endpoint, self.deadline)
            self.hello.call(["SUBSCRIBE", HELLO])
        self.hello.deadline = self.deadline
        try:
            while not self.announced or self.hello.received or select.select([self.hello.socket], [], [], 0)[0]:
                _, _, text = self.hello.answer()
                *_, host, port, epoch = text.split(",")
                if not self.announced or int(epoch) + 1 >= self.announced[1]:  # a Sentinel may be behind the others
                    self.announced = f"{host}:{port}", int(epoch) + 1
        except socket.timeout:
            raise Refused("no Sentinel has announced itself to this node yet")
        return self.announced

    def call(self, *commands):
        request = b""
        for words in commands:
            request += b"*%d\r\n" % len(words)
            for word in (word.encode() for word in words):
                request += b"$%d\r\n%s\r\n" % (len(word), word)
        self.wait()
        self.socket.sendall(request)
        answers = [self.answer() for _ in commands]
        for answer in answers:
            if isinstance(answer, Exception):
                raise answer
        return answers

    def answer(self):
        kind, text = self.line()
        if kind == "-":
            return (Elsewhere if text.startswith(ELSEWHERE) else Refused)(text)
        if kind == "+":
            return text
        if kind == ":":
            return int(text)
        if kind not in "*$":
            raise ConnectionError(f"not an answer of Redis: {kind}{text}")
        if int(text) < 0:
            return None
        if kind == "*":
            return [self.answer() for _ in range(int(text))]
        while len(self.received) < int(text) + 2:
            self.receive()
        value, self.received = self.received[:int(text)], self.received[int(text) + 2:]
        return value.decode()

    def line(self):
        while b"\r\n" not in self.received:
            self.receive()
        line, self.received = self.received.split(b"\r\n", 1)
        return chr(line[0]), line[1:].decode()

    def wait(self):
        self.socket.settimeout(max(self.deadline - time.monotonic(), 0.001))

    def receive(self):
        self.wait()
        received = self.socket.recv(65536)
        if not received:
            raise ConnectionError("Redis has closed the connection")
        self.received += received


nodes = {}  # one connection for each endpoint
for line in sys.stdin:
    op = json.loads(line)
    deadline = time.monotonic() + op["timeout"]
    others = [] if op["function"] in ("status", "command") else sorted(set(op["endpoints"].values()) - {op["endpoint"]})
    for endpoint in [op["endpoint"]] + others:
        try:
            nodes[endpoint] = nodes.get(endpoint) or Node(endpoint, deadline)
            nodes[endpoint].deadline = deadline
            answer = {"outcome": "ok", **execute(nodes[endpoint], op)}
        except Refused as error:  # not executed
            answer = {"outcome": "failed", "error": str(error)}
            if isinstance(error, Elsewhere) and time.monotonic() < deadline:
                continue
        except OSError as error:  # Redis may have executed the command
            answer = {"outcome": "unknown", "error": repr(error)}
            nodes.pop(endpoint).socket.close()
        answer["endpoint"] = endpoint
        break
    print(json.dumps({"id": op["id"], **answer}), flush=True)
