#!/usr/bin/env python3
"""A client for raftlab that uses etcd 3.4 or newer through its HTTP API. It needs only the standard library."""
import base64
import hashlib
import http.client
import json
import sys
import time


class NotSent(Exception):
    pass


def encode(text):
    return base64.b64encode(text.encode()).decode()


def send(op, path, request, endpoint=None):
    connection = http.client.HTTPConnection(endpoint or op["endpoint"], timeout=op["timeout"])
    try:
        connection.connect()
    except OSError as error:
        raise NotSent(error)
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
        return {"value": base64.b64decode(found.get("value", "")).decode(), **position(answer, version=found["mod_revision"])}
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


for line in sys.stdin:
    op = json.loads(line)
    try:
        answer = {"outcome": "ok", **execute(op)}
    except NotSent as error:  # no connection, so the server did not execute the operation
        answer = {"outcome": "failed", "error": str(error)}
    except (OSError, http.client.HTTPException) as error:  # the server may have executed the operation
        answer = {"outcome": "unknown", "error": repr(error)}
    print(json.dumps({"id": op["id"], **answer}), flush=True)
