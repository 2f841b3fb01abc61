#!/usr/bin/env python3
"""A raftlab client for a store that speaks gRPC, RESP or its own protocol. Implement connect, get and put with your store's client library,
and disable its retries. `raftlab help client` explains the rest."""


def connect(host, port):
    """Returns a connection to one node. It must have a close method."""
    # grpc: return grpc.insecure_channel(f"{host}:{port}")
    # resp: return redis.Redis(host, port, decode_responses=True, retry=redis.retry.Retry(redis.backoff.NoBackoff(), 0))
    raise NotImplementedError("fill in the function connect of the client")


def get(connection, key, timeout):
    """Returns the value, or None if the reply says that the key does not exist. Raises any other error in the reply."""
    # grpc: reply = kv_pb2_grpc.KVStub(connection).Get(kv_pb2.GetRequest(key=key), timeout=timeout)
    # grpc: if reply.error: raise RuntimeError(reply.error)
    # grpc: return reply.value if reply.found else None
    # resp: return connection.get(key)
    raise NotImplementedError("fill in the function get of the client")


def put(connection, key, value, timeout):
    """Returns only if the write is committed. Raises any error in the reply, such as RuntimeError("not the leader")."""
    # grpc: reply = kv_pb2_grpc.KVStub(connection).Put(kv_pb2.PutRequest(key=key, value=value), timeout=timeout)
    # grpc: if reply.error: raise RuntimeError(reply.error)
    # resp: connection.set(key, value)
    raise NotImplementedError("fill in the function put of the client")


# What your store's errors mean, as regular expressions for a text such as "RuntimeError: not the leader". After any other error, the outcome
# is unknown. The default is that of RESP.
NO_KEY = r''  # the key does not exist, as in r'ErrNoKey$'
NOT_LEADER = r'^(Moved|ReadOnly)Error|: MOVED '  # a follower executed nothing, so try the other nodes, as in r'ErrWrongLeader$'


# The next four functions are optional.


def status(connection, timeout):
    """Lets the lab check Raft's rules. Returns the node's own "role" (leader, follower or candidate) and "term", and what it knows of
    "commit", "applied", "hash", "last_index", "snapshot" and "vote"."""
    # grpc: reply = kv_pb2_grpc.KVStub(connection).Status(kv_pb2.StatusRequest(), timeout=timeout)
    # grpc: return {"role": reply.role, "term": reply.term}
    # resp: reply = connection.info("raft")
    # resp: return {"role": reply["role"], "term": reply["term"]}
    raise NotImplementedError("unknown function")


def command(connection, name, other, timeout):
    """Runs an admin command and waits for it. List yours in x-raftlab, as in client-commands: add,remove,member. These three, learner and
    transfer concern the other node. The command member raises an error unless that node is a voter."""
    # grpc: if name == "remove": return kv_pb2_grpc.KVStub(connection).Remove(kv_pb2.RemoveRequest(id=other), timeout=timeout)
    # resp: if name == "remove": return connection.execute_command("REMOVE", other)
    raise NotImplementedError("unknown function")


def delete(connection, key, timeout):
    """Deletes the key. Add delete to functions in x-raftlab."""
    raise NotImplementedError("unknown function")


def cas(connection, key, expect, value, timeout):
    """Atomically writes the value if the key holds `expect`, and returns whether it did. Add cas to functions in x-raftlab."""
    raise NotImplementedError("unknown function")


# The rest fits most stores.

import json
import queue
import random
import re
import sys
import threading
import time

WRITES = ("put", "delete", "cas")
UNCERTAIN = r"(?i)timed?.?out|deadline|lost"  # keeps the outcome of a refusal unknown

# A follower refuses a write within this time. A later refusal may come from a deposed leader that has the write in its log.
REFUSAL_MAX_SECONDS = 0.025


class Refused(Exception):
    """A follower has executed nothing."""


class Session:
    """One client of the lab. If an operation misses its timeout, the lab ends the session."""

    last_leader = None  # of all sessions; only the acknowledgement of another node replaces it

    def __init__(self):
        self.connections = {}  # by endpoint
        self.leader = None  # the endpoint that has acknowledged the last write
        self.operations = queue.SimpleQueue()
        threading.Thread(target=self.serve).start()

    def serve(self):
        for op in iter(self.operations.get, None):
            result = self.execute(op)
            if result["outcome"] != "ok":
                self.leader = None
            elif op["function"] in WRITES:
                self.leader = op["endpoint"]
                Session.last_leader = op["endpoint"]
            answer(op, result)

        for connection in self.connections.values():
            connection.close()

    def execute(self, op):
        # The last leader comes first. The others are shuffled, so that a node that hangs does not stop each search.
        others = [endpoint for endpoint in (op.get("endpoints") or {}).values() if endpoint != op["endpoint"]]
        others.sort(key=lambda endpoint: (endpoint != self.leader, random.random()))
        if op["function"] in ("status", "command"):  # the lab means this very node
            others = []

        deadline = time.monotonic() + op["timeout"]
        for endpoint in [op["endpoint"]] + others:
            op["endpoint"] = endpoint
            try:
                return self.call(op, deadline)
            except Refused as refusal:
                error = f"read-only: {refusal}"
        return {"outcome": "failed", "error": error}

    def call(self, op, deadline):
        """Keeps the connection only after a clear reply."""
        endpoint = op["endpoint"]
        host, _, port = endpoint.rpartition(":")
        try:
            if endpoint not in self.connections:
                self.connections[endpoint] = connect(host, int(port))
        except Exception as error:
            return {"outcome": "failed", "error": repr(error)}

        has_led = endpoint in (self.leader, Session.last_leader)
        began = time.monotonic()
        try:
            return send(self.connections[endpoint], op, max(deadline - began, 0.001))
        except NotImplementedError as error:
            return {"outcome": "failed", "error": str(error)}
        except Exception as error:
            text = f"{type(error).__name__}: {error}"

        may_be_in_log = op["function"] != "get" and (has_led or time.monotonic() - began > REFUSAL_MAX_SECONDS)
        if NOT_LEADER and re.search(NOT_LEADER, text):
            if not may_be_in_log and not re.search(UNCERTAIN, text):
                raise Refused(text)
        elif op["function"] in ("get", "delete", "cas") and NO_KEY and re.search(NO_KEY, text):
            return {"outcome": "ok", "value": None, "swapped": False}

        self.connections.pop(endpoint).close()
        return {"outcome": "unknown", "error": text}


def send(connection, op, timeout):
    function = op["function"]
    result = {"outcome": "ok"}
    if function == "get":
        result = read(connection, op["key"], timeout)
    elif function == "put":
        put(connection, op["key"], op["value"], timeout)
    elif function == "delete":
        delete(connection, op["key"], timeout)
    elif function == "cas":
        result["swapped"] = bool(cas(connection, op["key"], op.get("expect"), op["value"], timeout))
    elif function == "status":
        fields = status(connection, timeout)
        result["value"] = dict(fields, role=fields["role"].lower())
    elif function == "command":
        command(connection, op["value"], op.get("other"), timeout)
    else:
        raise NotImplementedError("unknown function")
    return result


def read(connection, key, timeout):
    value = get(connection, key, timeout)
    if isinstance(value, bytes):
        value = value.decode(errors="replace")
    return {"outcome": "ok", "value": value}  # any value goes to the checker, even an empty one


def answer(op, result):
    result.update(id=op["id"], endpoint=op.get("endpoint"), session=op.get("session", 0), all_clients=True)
    with answering:
        print(json.dumps(result), flush=True)


# Each line of the input is an operation. One process serves all clients of the lab, so no operation may wait for another.
answering = threading.Lock()
sessions = {}
for op in map(json.loads, sys.stdin):
    number = op.get("session", 0)
    if number not in sessions:
        sessions[number] = Session()

    if op["function"] == "end-session":
        sessions.pop(number).operations.put(None)
        answer(op, {"outcome": "ok"})
    else:
        sessions[number].operations.put(op)

for session in sessions.values():
    session.operations.put(None)
