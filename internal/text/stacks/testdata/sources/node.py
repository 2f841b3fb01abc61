"""The argument selects the way in which a thread of this program fails. With a second argument, the main thread fails."""
import asyncio, concurrent.futures, socket, sys, threading, urllib.parse
import tree

leader, entries = None, []

def network():
    ours, theirs = socket.socketpair()
    theirs.close()
    ours.send(b"entries")

def bug():
    leader.step_down()

def comprehension():
    return [entries[i] for i in range(2)]

def generator():
    return sorted((i for i in range(2)), key=lambda i: entries[i])

def library():
    urllib.parse.urlencode(7)

def dependency():
    tree.get(None)

def lines():
    raise ValueError("the log has a gap\nbetween 3 and 5")

def recursion():
    recursion()

def bug_after_network():
    try:
        network()
    except OSError:
        bug()

def network_after_bug():
    try:
        bug()
    except AttributeError:
        network()

def wrapped_bug():
    try:
        bug()
    except AttributeError as error:
        raise RuntimeError("cannot reconnect") from error

def wrapped_network():
    try:
        network()
    except OSError as error:
        raise RuntimeError("cannot replicate") from error

def future():
    concurrent.futures.ThreadPoolExecutor().submit(bug).result()

def together(*functions):
    async def call(function):
        function()

    async def wait():
        async with asyncio.TaskGroup() as tasks:
            for function in functions:
                tasks.create_task(call(function))

    asyncio.run(wait())

def group():
    together(network, bug)

def group_of_network():
    together(network, network)

def group_in_group():
    def inner():
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(together, comprehension, library).result()

    together(inner, bug)

def bug_after_group():
    try:
        group_of_network()
    except ExceptionGroup:
        bug()

def group_after_network():
    try:
        network()
    except OSError:
        together(bug_after_network)

target = globals()[sys.argv[1]]
if len(sys.argv) > 2:
    target()
thread = threading.Thread(target=target)
thread.start()
thread.join()
