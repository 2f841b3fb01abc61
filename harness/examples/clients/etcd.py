#!/usr/bin/env python3
"""A client for raftlab that uses etcd 3.4 or newer through its HTTP API. It needs only the standard library."""
import base64
import contextlib
import hashlib
import http.client
import itertools
import json
import queue
import socket
import sys
import threading
import time


class NotSent(Exception):
    pass


def encode(text):
    return base64.b64encode(text.encode()).decode()


def decode(text):
    return base64.b64decode(text).decode()


def connect(op, endpoint=None):
    connection = http.client.HTTPConnection(endpoint or op["endpoint"], timeout=op["timeout"])
    try:
        connection.connect()
    except OSError as error:
        raise NotSent(error)
    return connection


def send(op, path, request, endpoint=None):
    connection = connect(op, endpoint)
    connection.request("POST", "/v3/" + path, json.dumps(request))
    response = connection.getresponse()
    body = response.read().decode()
    if response.status != 200:  # after "request timed out", etcd may still execute the operation
        raise ConnectionError(f"status {response.status}: {body}")
    return body


def post(op, path, request, endpoint=None):
    return json.loads(send(op, path, request, endpoint))


def execute(op):
    function, key = op["function"], encode(op["key"])
    if function == "get":
        answer = post(op, "kv/range", {"key": key})
        if not answer.get("kvs"):
            return {"value": None, **position(answer)}
        found = answer["kvs"][0]
        return {"value": decode(found.get("value", "")), **position(answer, version=found["mod_revision"])}
    if function == "put":
        return position(post(op, "kv/put", {"key": key, "value": encode(op["value"])}))
    if function == "delete":
        answer = post(op, "kv/deleterange", {"key": key})
        return position(answer, no_effect=int(answer.get("deleted", 0)) == 0)
    if function == "cas":  # write the new value if the key holds the expected value
        answer = post(op, "kv/txn", {
            "compare": [{"key": key, "target": "VALUE", "result": "EQUAL", "value": encode(op["expect"])}],
            "success": [{"requestPut": {"key": key, "value": encode(op["value"])}}]})
        return {"swapped": answer.get("succeeded", False), **position(answer)}
    if function == "status":
        answer = post(op, "maintenance/status", {})
        leads = answer["header"]["member_id"] == answer.get("leader")
        return {"value": {"role": "leader" if leads else "follower", "term": int(answer["raftTerm"]), **state(op, answer)}}
    if function == "command":
        command(op)
        return {}
    if function in FUNCTIONS:
        return {"value": FUNCTIONS[function](op)}
    raise NotSent("unknown function")


def position(answer, **more):
    """Each write that changes a key gets the next revision, which is the same on all nodes."""
    return {"log_position": {"index": answer["header"]["revision"], **more}}


last = {"revision": None, "hashed": 0}  # the lab starts one process for the status of each node


def state(op, status):
    """Returns the revision of a node and a hash of its keys. Not every release has a route for etcd's own hash."""
    revision = status["header"]["revision"]
    changes, last["revision"] = revision != last["revision"], revision
    if int(status["dbSize"]) > 32 << 20 or changes and time.monotonic() < last["hashed"] + 1:  # reading all keys is costly
        return {"applied": revision}
    answer = post(op, "kv/range", {"key": encode("\0"), "range_end": encode("\0"), "serializable": True})
    last["hashed"] = time.monotonic()
    keys = [[found.get(field) for field in ("key", "value", "mod_revision", "version")] for found in answer.get("kvs", [])]
    return {"applied": answer["header"]["revision"], "hash": hashlib.sha256(json.dumps(keys).encode()).hexdigest()[:16]}


def command(op):
    if op["value"] == "compact":  # deletes the history of all keys, but not their values
        post(op, "kv/compaction", {"revision": post(op, "maintenance/status", {})["header"]["revision"], "physical": True})
    elif op["value"] == "defragment":
        post(op, "maintenance/defragment", {})
    elif op["value"] == "snapshot":  # a stream, which has the status 200 even if it ends with an error
        end = json.loads(send(op, "maintenance/snapshot", {}).splitlines()[-1])
        if "error" in end:
            raise ConnectionError(end["error"])
    elif op["value"] == "transfer" and op["other"] in op["endpoints"]:
        other = post(op, "maintenance/status", {}, op["endpoints"][op["other"]])
        post(op, "maintenance/transfer-leadership", {"targetID": other["header"]["member_id"]})
    else:
        raise NotSent("unknown command, or the other node is down")


def writes(feed, changes):
    return [{"requestDeleteRange": {"key": encode(f"{feed}/{key}")}} if value is None else
            {"requestPut": {"key": encode(f"{feed}/{key}"), "value": encode(value)}} for key, value in changes.items()]


def change(op):
    """Writes keys of a feed, and returns the revision, unless it has only deleted missing keys."""
    answer = post(op, "kv/txn", {"success": writes(op["key"], op["value"])})
    changed = any("response_put" in step or step["response_delete_range"].get("deleted") for step in answer["responses"])
    return answer["header"]["revision"] if changed else None


def read_at(op):
    """Reads a feed at a revision, and perhaps changes it in the same transaction."""
    feed, at, steps = op["key"], op["value"]["at"], writes(op["key"], op["value"].get("changes", {}))
    try:
        answer = post(op, "kv/txn", {"success": [{"requestRange": {"key": encode(feed + "/"), "range_end": encode(feed + "0"), "revision": at}}] + steps})
    except ConnectionError as error:  # etcd refuses the whole transaction before its first step
        raise NotSent(error) if "required revision has been compacted" in str(error) else error
    keys = {decode(found["key"])[len(feed) + 1:]: decode(found["value"]) for found in answer["responses"][0]["response_range"].get("kvs", [])}
    return {"position": at if at and not steps else answer["header"]["revision"], "state": keys}


class Stream:
    """A watch of one feed. Its queue is short, so that etcd notices a client that does not read."""
    current = None

    def __init__(self, op):
        self.last, self.prefix, self.replies, self.closed = None, op["key"] + "/", queue.Queue(64), False
        body = json.dumps({"create_request": {"key": encode(self.prefix), "range_end": encode(op["key"] + "0"), "start_revision": op["value"]["after"] + 1}})
        if op["value"].get("progress"):  # over HTTP/1, a client can send requests only before the first reply
            body += json.dumps({"progress_request": {}})
        connection = connect(op)
        self.socket = connection.sock
        connection.request("POST", "/v3/watch", body)
        response = connection.getresponse()
        self.socket.settimeout(None)
        threading.Thread(target=self.read, args=(response,), daemon=True).start()

    def read(self, response):
        with contextlib.suppress(OSError, ValueError, KeyError, http.client.HTTPException), response, self.socket:
            replies = (json.loads(line)["result"] for line in response)
            for reply in itertools.dropwhile(lambda reply: not reply.get("created"), replies):  # earlier progress does not refer to this watch
                self.pass_on(self.messages(reply))
        self.pass_on(None)

    def pass_on(self, messages):
        while messages != [] and not self.closed:
            with contextlib.suppress(queue.Full):
                return self.replies.put(messages, timeout=1)

    def messages(self, reply):
        if "compact_revision" in reply:  # a watch can begin at the compacted revision itself
            self.pass_on([{"position": int(reply["compact_revision"]) - 1, "gap": True}])
        if "compact_revision" in reply or reply.get("canceled"):
            raise ConnectionError("etcd has cancelled the watch")
        if "events" not in reply:
            return [] if reply.get("created") else [{"position": reply["header"]["revision"]}]
        return [{"position": revision, "changes": {decode(e["kv"]["key"])[len(self.prefix):]: None if e.get("type") == "DELETE" else decode(e["kv"]["value"]) for e in events}}
                for revision, events in itertools.groupby(reply["events"], lambda e: e["kv"]["mod_revision"])]

    def close(self):
        self.closed, Stream.current = True, None
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)


def watch(op):
    if Stream.current and Stream.current.last != (op["value"].get("continues"), op["endpoint"]):
        Stream.current.close()
    stream = Stream.current = Stream.current or Stream(op)
    stream.last, replies = (op["id"], op["endpoint"]), []
    with contextlib.suppress(queue.Empty):
        replies.append(stream.replies.get(timeout=op["value"]["wait"] / 1000))
        replies += [stream.replies.get() for _ in range(stream.replies.qsize())]
    if None in replies:
        stream.close()
    if replies == [None]:
        raise NotSent("the stream has ended")
    return [message for reply in replies for message in reply or []]


def new_lease(op):
    lease = post(op, "lease/grant", {"TTL": (int(op["value"]) + 999) // 1000})  # etcd counts seconds, and has a minimum
    return {"id": lease["ID"], "ttl": int(lease["TTL"]) * 1000}


def keep_alive(op, lease):
    answer = post(op, "lease/keepalive", {"ID": lease})
    if "result" not in answer:
        raise ConnectionError(answer)
    return int(answer["result"].get("TTL", 0)) > 0


def read(op):
    return post(op, "kv/range", {"key": encode(op["key"])}).get("kvs", [None])[0]


def grant(op):
    lease = new_lease(op)
    post(op, "kv/put", {"key": encode(op["key"]), "lease": lease["id"]})
    return lease


def if_created(op, revision, step):
    """A lock is a key with a lease. Its fencing token is the revision that has created the key; that of a missing key is 0."""
    answer = post(op, "kv/txn", {"compare": [{"key": encode(op["key"]), "target": "CREATE", "result": "EQUAL", "create_revision": revision}], "success": [step]})
    return answer["header"]["revision"] if answer.get("succeeded") else None


def release(op):
    if_created(op, op["value"], {"requestDeleteRange": {"key": encode(op["key"])}})


def renew(op):
    held = read(op)
    return bool(held) and int(held["create_revision"]) == op["value"]["token"] and keep_alive(op, held["lease"])


FUNCTIONS = {  # of the workloads watch, versions, lease and lock
    "change": change, "change-many": change, "watch": watch, "read-at": read_at, "change-at": read_at,
    "grant": grant, "refresh": lambda op: keep_alive(op, op["value"]["id"]), "exists": lambda op: read(op) is not None,
    "acquire": lambda op: None if read(op) else if_created(op, 0, {"requestPut": {"key": encode(op["key"]), "lease": new_lease(op)["id"]}}),
    "release": release, "renew": renew,
    "fenced-write": lambda op: if_created(op, op["value"], {"requestPut": {"key": encode(op["key"] + "/resource"), "value": encode(op["value"])}}) is not None,
}

for line in sys.stdin:
    op = json.loads(line)
    try:
        answer = {"outcome": "ok", **execute(op)}
    except NotSent as error:  # no connection, so the server did not execute the operation
        answer = {"outcome": "failed", "error": str(error)}
    except (OSError, http.client.HTTPException) as error:  # the server may have executed the operation
        answer = {"outcome": "unknown", "error": repr(error)}
    print(json.dumps({"id": op["id"], **answer}), flush=True)
