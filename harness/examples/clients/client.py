#!/usr/bin/env python3
"""A raftlab client for a key-value store with an HTTP API. Edit the settings below; `raftlab help client` explains them."""

SCHEME = 'http'  # or 'https', which accepts any certificate
KEEP_CONNECTIONS = False  # True makes runs in virtual time faster; an idle connection must not block a node

# A request is "METHOD PATH BODY", with {key}, {value}, {expect} and a unique {id}. Write "" for a request that your store lacks.
GET = 'GET /{key}'
PUT = 'PUT /{key} {value}'  # or 'POST /set {"key": "{key}", "value": "{value}"}'
DELETE = 'DELETE /{key}'
CAS = 'If-Match'  # a get, and a put with its ETag; or a request such as 'PUT /{key}?expect={expect} {value}'
STATUS = 'GET /__pyraft/status'
HEADERS = ''  # of each request, one per line, such as 'X-Request-ID: {id}'

# Fields of replies. The status may also have commit, vote, last_index, snapshot, applied and hash; 'hash?' may be absent.
STATUS_FIELDS = 'role, term'  # or with your names: 'role=state, term=raft.currentTerm, vote=votedFor'
VALUE_FIELD = ''  # in the JSON reply to a get; '' takes the whole body

# What the replies mean: regular expressions for the status code and the body, such as "503 no leader". A reply means only what you declare
# here. After any other reply to a write, the outcome is unknown; if it is a 2xx, the lab stops and asks.
CONFIRMED = r'^20[014] ($|\{"status":"ok")'  # the write is committed
MISMATCH = r'^412'  # the cas found another value
NO_KEY = r'^404 ($|no such key|.*key_not_found)'  # the key does not exist
NOT_EXECUTED = r'^(429|503) .*"definite":true'  # the request will never take effect, so it may go to the node that the reply names
NOT_LEADER = r'^(30[78]|421) '  # the same, because only the leader serves the request
UNKNOWN = r''  # the request may or may not take effect; only needed for a 2xx

# The rest fits most stores.

import errno
import functools
import itertools
import json
import os
import re
import select
import socket
import time
import types

STATUS_FIELD = r"(role|vote|hash)=.*|(term|commit|last_index|snapshot|applied)=(-?\d+|None)?"
ABSENT = object()
ROLES = {"true": "leader", "false": "follower"}  # add yours if they are numbers


class NotExecuted(Exception):
    """The operation has had no effect, and never will."""


class Undeclared(Exception):
    """The settings don't say what a reply means, and the verdict could depend on it."""


@functools.lru_cache
def compiled(pattern):
    return re.compile(pattern, re.IGNORECASE | re.DOTALL)


class Reply:
    def __init__(self, status, headers, body):
        self.status = status
        self.headers = headers  # by their names in lower case
        self.body = body
        self.edges = f"{status} {body[:256]}{body[256:][-256:]}"  # the middle of a large value would be slow to search

    def __str__(self):
        return f"status {self.status} {self.headers.get('location', self.body)[:200]}".strip()

    def matches(self, pattern):
        return bool(pattern and compiled(pattern).search(self.edges))

    @functools.cached_property
    def document(self):
        return json.loads(self.body)

    def field(self, name):
        """Returns a field of JSON, such as raft.term, or the rest of a line such as "Term: 7"."""
        try:
            value = self.document
        except ValueError:
            line = re.search(rf"^[ \t]*{re.escape(name)}[ \t]*[:=](.*)", self.body, re.MULTILINE)
            return line[1].strip() if line else ABSENT

        for part in name.split("."):
            value = value.get(part, ABSENT) if isinstance(value, dict) else ABSENT
        return value

    def meaning(self, **patterns):
        """Returns the name of the setting that matches, or None. NOT_EXECUTED, NOT_LEADER and UNKNOWN apply to every request."""
        refusal = {"NOT_LEADER": NOT_LEADER} if self.matches(NOT_LEADER) else {"NOT_EXECUTED": NOT_EXECUTED}  # both may match
        patterns.update(refusal, UNKNOWN=UNKNOWN)
        names = [name for name, pattern in patterns.items() if self.matches(pattern)]
        if len(names) > 1:
            raise Undeclared(f"{' and '.join(names)} match the same reply, so narrow one of them: {self}")
        if names == ["NOT_LEADER"]:
            raise NotExecuted(f"read-only: {self}")
        if names == ["NOT_EXECUTED"]:
            raise NotExecuted(self)
        if names == ["UNKNOWN"]:
            raise RuntimeError(str(self))
        return names[0] if names else None

    def named_endpoints(self, op):
        """The leader's own address may work only inside the project, so the client looks for its name among the lab's endpoints."""
        hints = [value for name, value in self.headers.items() if re.search("location|leader", name)]
        for address, host in re.findall(r"(([\w.-]+)(?::\d+)?)", " ".join(hints + [self.body])):
            for node, endpoint in (op.get("endpoints") or {}).items():
                at_other_host = endpoint.startswith(host + ":") and not op["endpoint"].startswith(host + ":")
                if node == host.split(".")[0] or endpoint == address or at_other_host:
                    yield endpoint


async def execute(op):
    functions = {"get": (get, GET), "put": (put, PUT), "delete": (delete, DELETE), "cas": (cas, CAS), "status": (status, STATUS)}
    function, request = functions.get(op["function"], (None, ""))
    if not request:
        raise NotExecuted("unknown function")
    return {"outcome": "ok", **await function(op)}


async def get(op):
    return {"value": value_of(await send_to_leader(op, GET))}


def value_of(reply):
    """Any value goes to the checker, even an empty one."""
    if reply.meaning(NO_KEY=NO_KEY):
        return None
    if reply.status in (404, 410):
        raise Undeclared(f"add this reply to NO_KEY or NOT_EXECUTED: {reply}")
    if reply.status != 200:
        raise NotExecuted(reply)

    value = reply.field(VALUE_FIELD) if VALUE_FIELD else reply.body.rstrip("\n")
    if value in (ABSENT, None):
        raise Undeclared(f"this reply has no VALUE_FIELD, so fix that or add the reply to NO_KEY or NOT_EXECUTED: {reply}")
    return value


async def put(op):
    meaning_of_write(await send_to_leader(op, PUT))
    return {}


async def delete(op):
    reply = await send_to_leader(op, DELETE)
    if not reply.meaning(NO_KEY=NO_KEY):
        meaning_of_write(reply)
    return {}


async def cas(op):
    if CAS == "If-Match":
        read = await send_to_leader(op, GET)
        if value_of(read) != op["expect"]:
            return {"swapped": False}
        if "etag" not in read.headers:
            raise NotExecuted("the reply to a get has no ETag")
        reply = await send_to_leader(op, PUT, {"If-Match": read.headers["etag"]})
    else:
        reply = await send_to_leader(op, CAS)

    mismatch = "|".join(filter(None, [MISMATCH, NO_KEY]))
    return {"swapped": meaning_of_write(reply, MISMATCH=mismatch) == "CONFIRMED"}


def meaning_of_write(reply, **patterns):
    meaning = reply.meaning(CONFIRMED=CONFIRMED, **patterns)
    if meaning:
        return meaning
    if reply.status < 300:
        raise Undeclared(f"add this reply to {', '.join(['CONFIRMED', *patterns])}, NOT_EXECUTED or UNKNOWN: {reply}")
    raise RuntimeError(str(reply))


async def status(op):
    """Names the fields that the reply lacks, so that the lab can refuse a setting that never has an effect."""
    reply = await send(op, STATUS)
    state = {}
    missing = []
    for setting in map(str.strip, STATUS_FIELDS.split(",")):
        ours, _, theirs = map(str.strip, setting.rstrip("?").partition("="))
        value = reply.field(theirs or ours)
        text = "" if value is ABSENT else str(value)
        if value is ABSENT and not setting.endswith("?") or not re.fullmatch(STATUS_FIELD, f"{ours}={text}"):
            missing.append(setting)
        elif text not in ("", "None"):
            state[ours] = text
        elif ours == "vote":
            state[ours] = None

    if "role" not in state or not state.get("term", "").isdigit():
        if "pyraft" in STATUS:  # the request is still that of raftd, so this store has no status
            raise NotExecuted(f"no role and term in the reply: {reply}")
        return {"value": {"missing_fields": missing or ["role and term"]}, "error": str(reply)}

    role = re.sub(r"^state|.*\.", "", state["role"].lower())  # as in StateLeader and Role.LEADER
    state["role"] = ROLES.get(role, role)
    state["term"] = int(state["term"])
    if missing:
        return {"value": {**state, "missing_fields": missing}, "error": str(reply)}
    return {"value": state}


async def send_to_leader(op, request, headers={}):
    """Resends a request only after a reply that is declared as NOT_EXECUTED or NOT_LEADER."""
    tried = []
    while True:
        reply = await send(op, request, headers)
        is_refused = reply.matches(NOT_EXECUTED) or reply.matches(NOT_LEADER)
        if not is_refused or any(map(reply.matches, [CONFIRMED, MISMATCH, NO_KEY, UNKNOWN])):
            return reply

        tried.append(op["endpoint"])
        untried = [endpoint for endpoint in reply.named_endpoints(op) if endpoint not in tried]
        if not untried:
            return reply
        op["endpoint"] = untried[0]


async def send(op, request, headers={}):
    """Sends a request once, also if a kept connection turns out to be broken."""
    method, path, body = (request.split(" ", 2) + [""])[:3]
    if re.match(r'\{\s*"', body):
        content_type, escape = "application/json", escape_json
    elif "=" in body:
        content_type, escape = "application/x-www-form-urlencoded", escape_url
    else:
        content_type, escape = "text/plain", str

    content = fill(body, op, escape).encode()
    headers = {"Host": op["endpoint"], "Content-Type": content_type, "Content-Length": len(content), **headers}
    if not KEEP_CONNECTIONS:
        headers["Connection"] = "close"
    lines = [f"{method} {fill(path, op, escape_url)} HTTP/1.1"] + [f"{name}: {value}" for name, value in headers.items()]
    lines += fill(HEADERS, op, str).splitlines()

    return await server_at(op["endpoint"]).exchange("\r\n".join(lines).encode() + b"\r\n\r\n" + content)


def fill(template, op, escape):
    values = {**op, "id": op["request_id"]}
    return re.sub(r"\{(key|value|expect|id)\}", lambda name: escape(values.get(name[1], "")), template)


def escape_json(text):
    return json.dumps(text)[1:-1]


def escape_url(text):
    return re.sub(rb"[^\w.~-]", lambda byte: b"%%%02X" % byte[0][0], text.encode()).decode()


# In virtual time, each system call is expensive, and each run starts this program again. Threads, asyncio and http.client would multiply
# the cost of a run, so the operations are coroutines on one poll.


@types.coroutine
def ready(sock, event):
    """Returns the events of a socket, or raises TimeoutError at the deadline of the operation."""
    return (yield sock.fileno(), event)


if SCHEME == "https":
    import ssl

    TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    TLS.check_hostname = False  # no certificate names the endpoints of the lab
    TLS.verify_mode = ssl.CERT_NONE
    WANTS = {ssl.SSLWantReadError: select.POLLIN, ssl.SSLWantWriteError: select.POLLOUT}
elif SCHEME == "http":
    TLS = None
    WANTS = {}
else:
    raise SystemExit(f"SCHEME is {SCHEME!r}, but must be 'http' or 'https'")


class Server:
    """Remembers the address of an endpoint and its idle connections, until a request fails."""

    IDLE_SECONDS = 1  # a server may close a connection that has been idle for longer

    def __init__(self, endpoint):
        host, _, port = endpoint.rpartition(":")
        self.family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self.name = host.strip("[]").encode(), int(port)
        self.address = None
        self.idle = []  # the latest last

    def resolve(self):
        if not self.address:
            *_, self.address = socket.getaddrinfo(*self.name, self.family, socket.SOCK_STREAM)[0]
        return self.address

    def close_idle(self):
        while self.idle:
            self.idle.pop().close()

    async def exchange(self, request):
        if self.idle and time.monotonic() - self.idle[-1].replied > self.IDLE_SECONDS:
            self.close_idle()

        connection = self.idle.pop() if self.idle else Connection()
        try:
            if not connection.sock:
                await connection.open(self)
            await connection.write(request)
            reply = await connection.read_reply()
        except Exception:
            connection.close()
            self.close_idle()
            self.address = None
            raise

        if connection.persists and not connection.unread:
            self.idle.append(connection)
        else:
            connection.close()
        return reply


server_at = functools.lru_cache(Server)


class Connection:
    """Speaks HTTP/1.1 (RFC 9112)."""

    sock = None
    unread = b""
    persists = KEEP_CONNECTIONS
    replied = None  # the time of the last reply

    async def open(self, server):
        try:
            self.sock = socket.socket(server.family, STREAM)
            if not NONBLOCK:
                self.sock.setblocking(False)

            code = self.sock.connect_ex(server.resolve())
            if code == errno.EINPROGRESS:
                connected = await ready(self.sock, select.POLLOUT) == select.POLLOUT
                code = 0 if connected else self.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
            if code:
                raise OSError(code, os.strerror(code))

            if TLS:
                self.sock = TLS.wrap_socket(self.sock, do_handshake_on_connect=False)
                await self.call(select.POLLIN, self.sock.do_handshake)
        except OSError as error:
            raise NotExecuted(error)

    def close(self):
        if self.sock:
            self.sock.close()

    async def call(self, event, function, *arguments):
        while True:
            try:
                return function(*arguments)
            except (BlockingIOError, *WANTS) as blocked:
                await ready(self.sock, WANTS.get(type(blocked), event))

    async def write(self, data):
        while data:
            sent = await self.call(select.POLLOUT, self.sock.send, data)
            data = data[sent:]

    async def receive(self, may_end=False):
        data = await self.call(select.POLLIN, self.sock.recv, 65536)
        if not data and not may_end:
            raise ConnectionError("the server closed the connection before the end of its reply")
        self.unread += data
        return data

    async def read(self, size):
        while len(self.unread) < size:
            await self.receive()
        data = self.unread[:size]
        self.unread = self.unread[size:]
        return data

    async def read_line(self):
        while b"\n" not in self.unread:
            await self.receive()
        line, _, self.unread = self.unread.partition(b"\n")
        return line.decode(errors="replace").strip()

    async def read_fields(self):
        fields = {}
        while line := await self.read_line():
            name, _, value = line.partition(":")
            fields[name.lower()] = value.strip()
        return fields

    async def read_reply(self):
        await ready(self.sock, select.POLLIN)
        code = 100
        while code < 200:  # an interim reply
            version, number, *_ = (await self.read_line()).split()
            code = int(number)
            headers = await self.read_fields()

        if version != "HTTP/1.1" or "close" in headers.get("connection", "").lower():
            self.persists = False
        body = b"" if code in (204, 304) else await self.read_body(headers)
        self.replied = time.monotonic()
        return Reply(code, headers, body.decode(errors="replace"))

    async def read_body(self, headers):
        if "chunked" in headers.get("transfer-encoding", "").lower():
            body = b""
            while size := int((await self.read_line()).partition(";")[0], 16):
                body += await self.read(size)
                await self.read_line()
            if self.persists:
                await self.read_fields()  # the trailer
            return body

        if "content-length" in headers:
            return await self.read(int(headers["content-length"]))

        self.persists = False
        while await self.receive(may_end=True):
            pass
        return self.unread


NONBLOCK = getattr(socket, "SOCK_NONBLOCK", 0)  # macOS lacks it
STREAM = socket.SOCK_STREAM | NONBLOCK
request_ids = itertools.count(int.from_bytes(os.urandom(6), "big"))


async def serve(op):
    op["request_id"] = str(next(request_ids))
    try:
        answer = {"outcome": "ok"} if op["function"] == "end-session" else await execute(op)
    except NotExecuted as error:
        answer = {"outcome": "failed", "error": str(error)}
    except Undeclared as error:
        answer = {"outcome": "unknown", "error": f"undeclared: {error}"}
    except Exception as error:  # the server may have executed the operation
        answer = {"outcome": "unknown", "error": repr(error)}

    answer.update(id=op["id"], endpoint=op.get("endpoint"), session=op.get("session", 0), all_clients=True)
    print(json.dumps(answer), flush=True)


def main():
    """Each line of the input is an operation. One process serves all clients of the lab, so no operation may wait for another."""
    stdin = 0
    poll = select.poll()
    poll.register(stdin, select.POLLIN)
    waiting = {}  # by socket: the deadline and the coroutine of an operation

    def advance(deadline, coroutine, events=None, error=None):
        try:
            sock, event = coroutine.throw(error) if error else coroutine.send(events)
        except StopIteration:
            return
        waiting[sock] = deadline, coroutine
        poll.register(sock, event)

    def wake(sock, events, error=None):
        poll.unregister(sock)
        advance(*waiting.pop(sock), events, error)

    unread = b""
    has_input = True
    while has_input or waiting:
        if waiting:
            first_deadline = min(deadline for deadline, _ in waiting.values())
            polled = poll.poll(1000 * max(0, first_deadline - time.monotonic()))
        else:
            polled = [(stdin, select.POLLIN)]  # the read waits, which saves a call

        for source, events in polled:
            if source != stdin:
                wake(source, events)
                continue

            data = os.read(stdin, 65536)
            *lines, unread = (unread + data).split(b"\n")
            for op in map(json.loads, lines):
                advance(time.monotonic() + op.get("timeout", 0), serve(op))
            if not data:
                has_input = False
                poll.unregister(stdin)

        now = time.monotonic()
        for sock in [sock for sock, (deadline, _) in waiting.items() if deadline <= now]:
            wake(sock, None, TimeoutError("timed out"))


main()
