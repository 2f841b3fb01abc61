#!/usr/bin/env python3
"""A client for raftlab, for a key-value store with an HTTP API. Adapt the ten settings below; `raftlab help client` explains them."""

# A request is "METHOD PATH BODY", with {key}, {value}, {expect} and a unique {id}. Write "" for a request that your store lacks.
GET = 'GET /{key}'
PUT = 'PUT /{key} {value}'  # or 'POST /set {"key": "{key}", "value": "{value}"}'
DELETE = 'DELETE /{key}'
CAS = 'If-Match'  # a get, and a put with its ETag; or a request such as 'PUT /{key}?expect={expect} {value}'
STATUS = 'GET /__pyraft/status'

# Fields of replies. The status may also have commit, vote, last_index, snapshot, applied and hash.
STATUS_FIELDS = 'role, term'  # or with your names: 'role=state, term=raft.currentTerm, vote=votedFor'
VALUE_FIELD = ''  # in the JSON reply to a get; '' takes the whole body

# Regular expressions for the status code and the body of a reply, such as "503 no leader".
CONFIRMED = r'^20[014]'  # the write is committed
MISMATCH = r'^(404|409|412)|^200 .*"swapped": ?false'  # the cas found another value, or none
NOT_EXECUTED = r'^(404|405|501)|no.(known.)?leader'  # the write will never take effect; this must not match a timeout

# The rest fits most stores.

import http.client
import json
import os
import re
import sys
import threading
import time
import urllib.parse

UNCERTAIN = r'^50[24]|(^[45].. .*|"error": ?"[^"]*)(timed?.?out|deadline|lost)'  # whatever else the reply says
NOT_LEADER = r"^421|(not|wrong).?(the.|a.)?leader"
AT_LEADER = r'(not|wrong).?leader": ?false'  # a field that each reply has
NO_KEY = r"^404|key.?not.?found|no.?(such.?)?key"
ROLES = {"true": "leader", "false": "follower"}  # add yours if they are numbers


class NotExecuted(Exception):
    """The operation has had no effect, and never will."""


class Reply:
    def __init__(self, response):
        self.status = response.status
        self.headers = response.headers
        self.body = response.read().decode(errors="replace")

    def __str__(self):
        return f"status {self.status} {self.headers.get('Location', self.body)[:200]}".strip()

    def matches(self, pattern):
        """Skips the middle of a long body, which is a large value, and would be slow to search."""
        edges = self.body[:256] + self.body[256:][-256:]
        return bool(pattern and re.search(pattern, f"{self.status} {edges}", re.IGNORECASE | re.DOTALL))

    def field(self, name):
        """Returns a field of JSON, such as raft.term, or the rest of a line such as "Term: 7"."""
        try:
            value = json.loads(self.body)
        except ValueError:
            line = re.search(rf"^[ \t]*{re.escape(name)}[ \t]*[:=](.*)", self.body, re.MULTILINE)
            return line and line[1].strip()

        for part in name.split("."):
            value = value.get(part) if isinstance(value, dict) else None
        return value

    def has_error(self):
        """Some stores report an error with status 200."""
        return self.matches(r'^\d+ \s*\{.*("(ok|success)": ?false|"error": ?"[^"])')

    def is_from_follower(self):
        to_other_host = not self.headers.get("Location", "").startswith("/")
        refuses = self.matches(NOT_LEADER) and not self.matches(AT_LEADER)
        return self.status in (301, 302, 307, 308) and to_other_host or refuses

    def named_endpoints(self, op):
        """The leader's own address may work only inside the project, so the client looks for its name among the lab's endpoints."""
        hints = [value for name, value in self.headers.items() if re.search("location|leader", name, re.IGNORECASE)]
        for address, host in re.findall(r"(([\w.-]+)(?::\d+)?)", " ".join(hints + [self.body])):
            for node, endpoint in (op.get("endpoints") or {}).items():
                at_other_host = endpoint.startswith(host + ":") and not op["endpoint"].startswith(host + ":")
                if node == host.split(".")[0] or endpoint == address or at_other_host:
                    yield endpoint


def execute(op):
    functions = {"get": (get, GET), "put": (put, PUT), "delete": (delete, DELETE), "cas": (cas, CAS), "status": (status, STATUS)}
    function, request = functions.get(op["function"], (None, ""))
    if not request:
        raise NotExecuted("unknown function")
    return {"outcome": "ok", **function(op)}


def get(op):
    return {"value": value_of(send_to_leader(op, GET))}


def value_of(reply):
    if reply.matches(NO_KEY):
        return None
    if reply.status != 200 or reply.has_error():
        raise NotExecuted(reply)

    value = reply.field(VALUE_FIELD) if VALUE_FIELD else reply.body.rstrip("\n")
    return value or None  # the lab writes no empty value


def put(op):
    return outcome_of_write(send_to_leader(op, PUT))


def delete(op):
    reply = send_to_leader(op, DELETE)
    return {} if reply.matches(NO_KEY) else outcome_of_write(reply)


def cas(op):
    if CAS == "If-Match":
        read = send_to_leader(op, GET)
        if value_of(read) != op["expect"]:
            return {"swapped": False}
        if "ETag" not in read.headers:
            raise NotExecuted("the reply to a get has no ETag")
        reply = send_to_leader(op, PUT, {"If-Match": read.headers["ETag"]})
    else:
        reply = send_to_leader(op, CAS)

    compared = reply.matches(NO_KEY) or not reply.matches(NOT_EXECUTED)
    if compared and reply.matches(MISMATCH):
        return {"swapped": False}
    return {"swapped": True, **outcome_of_write(reply)}


def outcome_of_write(reply):
    if reply.matches(NOT_EXECUTED):
        raise NotExecuted(reply)
    if reply.matches(CONFIRMED) and not reply.has_error():
        return {"outcome": "ok"}
    return {"outcome": "unknown", "error": str(reply)}


def status(op):
    reply = send(op, STATUS)
    state = {}
    for pair in STATUS_FIELDS.split(","):
        ours, _, theirs = (name.strip() for name in pair.partition("="))
        value = reply.field(theirs or ours)
        if value not in (None, "None"):
            state[ours] = str(value)
        elif ours == "vote":
            state[ours] = None
    if "role" not in state or not state.get("term", "").isdigit():
        raise NotExecuted(f"no role and term in the reply: {reply}")

    role = re.sub(r"^state|.*\.", "", state["role"].lower())  # as in StateLeader and Role.LEADER
    state["role"] = ROLES.get(role, role)
    state["term"] = int(state["term"])
    return {"value": state}


def send_to_leader(op, request, headers={}):
    """Sends a request again only after the refusal of a follower, which has executed nothing."""
    tried = []
    while True:
        reply = send(op, request, headers)
        if reply.matches(UNCERTAIN):
            raise RuntimeError(str(reply))
        if not reply.is_from_follower():
            return reply

        tried.append(op["endpoint"])
        untried = [endpoint for endpoint in reply.named_endpoints(op) if endpoint not in tried]
        if not untried:
            raise NotExecuted(f"read-only: {reply}")
        op["endpoint"] = untried[0]


def send(op, request, headers={}):
    """Opens a connection for each request, because an old connection may be broken."""
    method, path, body = (request.split(" ", 2) + [""])[:3]
    if re.match(r'\{\s*"', body):
        content_type, escape = "application/json", escape_json
    elif "=" in body:
        content_type, escape = "application/x-www-form-urlencoded", escape_url
    else:
        content_type, escape = "text/plain", str

    connection = http.client.HTTPConnection(op["endpoint"], timeout=max(op["deadline"] - time.monotonic(), 0.001))
    try:
        connection.connect()
    except OSError as error:
        raise NotExecuted(error)

    try:
        content = fill(body, op, escape).encode() or None
        connection.request(method, fill(path, op, escape_url), content, {"Content-Type": content_type, **headers})
        return Reply(connection.getresponse())
    finally:
        connection.close()


def fill(template, op, escape):
    values = {**op, "id": op["request_id"]}
    return re.sub(r"\{(key|value|expect|id)\}", lambda name: escape(values.get(name[1], "")), template)


def escape_json(text):
    return json.dumps(text)[1:-1]


def escape_url(text):
    return urllib.parse.quote(text, safe="")


def serve(op):
    op["deadline"] = time.monotonic() + op.get("timeout", 0)
    op["request_id"] = str(int.from_bytes(os.urandom(6), "big"))
    try:
        answer = {"outcome": "ok"} if op["function"] == "end-session" else execute(op)
    except NotExecuted as error:
        answer = {"outcome": "failed", "error": str(error)}
    except Exception as error:  # the server may have executed the operation
        answer = {"outcome": "unknown", "error": repr(error)}

    answer.update(id=op["id"], endpoint=op.get("endpoint"), session=op.get("session", 0), all_clients=True)
    with answering:
        print(json.dumps(answer), flush=True)


# Each line of the input is an operation. One process serves all clients of the lab, so no operation may wait for another.
answering = threading.Lock()
for line in sys.stdin:
    threading.Thread(target=serve, args=[json.loads(line)]).start()
