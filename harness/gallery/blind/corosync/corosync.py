"""The parts of libcpg and libquorum that the member needs, after cpg_overview(3) and quorum_overview(3)."""
import ctypes as c
import time

OK, TRY_AGAIN = 1, 6
MODEL_V1, AGREED, DISPATCH_ALL, TRACK_CURRENT_AND_CHANGES = 1, 2, 2, 3

cpg = c.CDLL("libcpg.so.4")
quorum = c.CDLL("libquorum.so.5")


class Name(c.Structure):
    _fields_ = [("length", c.c_uint32), ("value", c.c_char * 128)]


class Address(c.Structure):
    _fields_ = [("node", c.c_uint32), ("pid", c.c_uint32), ("reason", c.c_uint32)]


class Ring(c.Structure):
    _fields_ = [("node", c.c_uint32), ("seq", c.c_uint64)]


class Vector(c.Structure):
    _fields_ = [("base", c.c_char_p), ("length", c.c_size_t)]


Deliver = c.CFUNCTYPE(None, c.c_uint64, c.c_void_p, c.c_uint32, c.c_uint32, c.c_void_p, c.c_size_t)
Change = c.CFUNCTYPE(None, c.c_uint64, c.c_void_p, *[c.POINTER(Address), c.c_size_t] * 3)
Notify = c.CFUNCTYPE(None, c.c_uint64, c.c_uint32, Ring, c.c_uint32, c.POINTER(c.c_uint32))


class GroupModel(c.Structure):
    _fields_ = [("model", c.c_int), ("deliver", Deliver), ("change", Change), ("totem", c.c_void_p), ("flags", c.c_uint)]


class QuorumModel(c.Structure):
    _fields_ = [("model", c.c_int), ("notify", Notify), ("nodelist", c.c_void_p)]


def attempt(function, *arguments):
    """Returns False if Corosync is busy."""
    code = function(*arguments)
    if code not in (OK, TRY_AGAIN):
        raise OSError(f"{function.__name__} returns the error {code}")
    return code == OK


def call(function, *arguments):
    while not attempt(function, *arguments):
        time.sleep(0.05)


def running():
    handle = c.c_uint64()
    if cpg.cpg_initialize(c.byref(handle), None) != OK:
        return False
    cpg.cpg_finalize(handle)
    return True


class Service:
    """A connection to Corosync. Its callbacks only collect events."""

    def __init__(self, fd_get, dispatch):
        self.handle = c.c_uint64()
        self.events = []
        self.fd_get = fd_get
        self.dispatch = dispatch

    def fileno(self):
        fd = c.c_int()
        call(self.fd_get, self.handle, c.byref(fd))
        return fd.value

    def receive(self):
        attempt(self.dispatch, self.handle, DISPATCH_ALL)
        events = self.events
        self.events = []
        return events


class Group(Service):
    def __init__(self):
        super().__init__(cpg.cpg_fd_get, cpg.cpg_dispatch)
        self.name = Name(3, b"lab")
        self.model = GroupModel(MODEL_V1, Deliver(self.deliver), Change(self.change))
        call(cpg.cpg_model_initialize, c.byref(self.handle), MODEL_V1, c.byref(self.model), None)
        call(cpg.cpg_join, self.handle, c.byref(self.name))

    def deliver(self, handle, group, node, pid, message, length):
        self.events.append(("delivered", node, c.string_at(message, length)))

    def change(self, handle, group, *lists):
        nodes = [[address.node for address in lists[i][:lists[i + 1]]] for i in (0, 2, 4)]
        self.events.append(("changed", *nodes))

    def send(self, message):
        return attempt(cpg.cpg_mcast_joined, self.handle, AGREED, c.byref(Vector(message, len(message))), 1)

    def leave(self):
        return attempt(cpg.cpg_leave, self.handle, c.byref(self.name))

    def close(self):
        call(cpg.cpg_finalize, self.handle)


class Quorum(Service):
    def __init__(self):
        super().__init__(quorum.quorum_fd_get, quorum.quorum_dispatch)
        self.model = QuorumModel(MODEL_V1, Notify(self.notify))
        call(quorum.quorum_model_initialize, c.byref(self.handle), MODEL_V1, c.byref(self.model), c.byref(c.c_uint32()), None)
        call(quorum.quorum_trackstart, self.handle, TRACK_CURRENT_AND_CHANGES)

    def notify(self, handle, quorate, ring, count, nodes):
        self.events.append(("voted", bool(quorate), ring.node, ring.seq, nodes[:count]))
