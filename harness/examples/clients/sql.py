#!/usr/bin/env python3
"""A client for raftlab that uses a table in PostgreSQL or MySQL, or in a database that speaks one of their protocols.

Variables: SQL=mysql selects MySQL or MariaDB; SQL_USER, SQL_PASSWORD and SQL_DATABASE; SQL_FIXED=yes says that no replica of MySQL
ever takes over from the primary. The client asks the server what it is, and refuses `status` if it cannot know the leader.
Adapt the statements below if your application uses others.
"""
import json
import os
import socket
import sys
import threading
import time

MYSQL = os.environ.get("SQL") == "mysql"
try:
    if MYSQL:
        import pymysql as driver
    else:
        try:
            import psycopg2 as driver
        except ImportError:
            import psycopg as driver
except ImportError:
    sys.exit("install a driver: " + ("apt install python3-pymysql python3-cryptography, or pip install 'pymysql[rsa]'" if MYSQL else "apt install python3-psycopg2, or pip install psycopg2-binary"))

USER = os.environ.get("SQL_USER") or ("root" if MYSQL else "postgres")
PASSWORD = os.environ.get("SQL_PASSWORD", "")
DATABASE = os.environ.get("SQL_DATABASE") or ("raftlab" if MYSQL else USER)

CREATE = ["CREATE TABLE IF NOT EXISTS raftlab (name varchar(200) PRIMARY KEY, value varchar(200))"]
REPLICA = "pg_is_in_recovery()"  # true if this node does not accept writes
PUT = "INSERT INTO raftlab (name, value) VALUES (%s, %s) ON CONFLICT (name) DO UPDATE SET value = excluded.value"
if MYSQL:
    CREATE = [f"CREATE DATABASE IF NOT EXISTS {DATABASE}", f"USE {DATABASE}"] + CREATE
    REPLICA = "CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF')"  # a number, but a word since MariaDB 12 (MDEV-36425)
    PUT = "INSERT INTO raftlab (name, value) VALUES (%s, %s) ON DUPLICATE KEY UPDATE value = VALUES(value)"
GET = f"SELECT {REPLICA}, (SELECT value FROM raftlab WHERE name = %s)"
DELETE = "DELETE FROM raftlab WHERE name = %s"
CAS = "UPDATE raftlab SET value = %s WHERE name = %s AND value = %s"
# The role of a node of PostgreSQL, and its timeline, which increases when a standby becomes the primary. A primary that lacks its synchronous
# standby is not ready for the next fault.
STATUS = """SELECT pg_is_in_recovery(), CASE WHEN pg_is_in_recovery()
THEN greatest((SELECT received_tli FROM pg_stat_wal_receiver), (SELECT timeline_id FROM pg_control_checkpoint()))
ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END, pg_is_in_recovery()
OR current_setting('synchronous_standby_names') = '' OR EXISTS (SELECT FROM pg_stat_replication WHERE sync_state <> 'async')"""


def execute(sql, op):
    function, key = op["function"], op["key"]
    if function == "get":
        sql.execute(GET, (key,))
        replica, value = sql.fetchone()
        accepts_writes(not replica)  # a replica may return old values
        return {"value": value}
    if function in ("put", "delete", "cas"):
        sql.execute("SELECT " + REPLICA)
        accepts_writes(not sql.fetchone()[0])
    if function == "put":
        sql.execute(PUT, (key, op["value"]))
    elif function == "delete":
        sql.execute(DELETE, (key,))
    elif function == "cas":  # write the new value if the key holds the expected value
        sql.execute(CAS, (op["value"], key, op["expect"]))
        return {"swapped": sql.rowcount == 1}
    elif function == "status":
        return {"value": mysql_status(sql) if MYSQL else postgres_status(sql)}
    elif function == "command" and not MYSQL and op["value"] == "checkpoint":  # on a standby, this is a restartpoint
        sql.execute("CHECKPOINT")
    elif function == "command" and not MYSQL and op["value"] == "vacuum":  # writes the table to a new file, and locks it meanwhile
        sql.execute("SELECT " + REPLICA)
        accepts_writes(not sql.fetchone()[0])
        sql.execute("VACUUM FULL raftlab")
    else:
        raise NotExecuted("unknown function")
    return {}


def is_postgres(sql):
    """Reports whether the server is PostgreSQL itself. CockroachDB and YugabyteDB only speak its protocol."""
    sql.execute("SELECT version()")
    version, = sql.fetchone()
    return version.startswith("PostgreSQL") and "-YB-" not in version


def postgres_status(sql):
    if not is_postgres(sql):
        raise NotExecuted("this database has no single primary")
    # For other users, pg_stat_wal_receiver hides the timeline, so a standby would report an old one for minutes after a failover.
    sql.execute("SELECT pg_has_role('pg_read_all_stats', 'usage')")
    if not sql.fetchone()[0]:
        raise NotExecuted(f"{USER} may not read the timeline of a standby; set SQL_USER to a superuser, or run GRANT pg_monitor TO {USER}")
    sql.execute(STATUS)
    replica, timeline, ready = sql.fetchone()
    return {"role": "follower" if replica else "leader", "term": timeline, "ready": ready}


def mysql_status(sql):
    """Returns the role of a node whose primary never changes. MySQL has no term that would order two primaries."""
    fixed = os.environ.get("SQL_FIXED") == "yes"
    sql.execute("SHOW GLOBAL VARIABLES WHERE Variable_name IN ('wsrep_on', 'wsrep_provider', 'group_replication_group_name')")
    settings = {name: (value or "").lower() for name, value in sql.fetchall()}
    advice = "; other nodes take over, so delete no-failover and SQL_FIXED from x-raftlab" if fixed else ""
    if settings.get("wsrep_on") == "on" and settings.get("wsrep_provider") != "none":
        raise NotExecuted("every node of Galera accepts writes" + advice)
    if "group_replication_group_name" in settings:  # the plugin is loaded, even if the group has not formed yet
        raise NotExecuted("Group Replication has no term" + advice)
    if not fixed:
        raise NotExecuted("MySQL has no term; if no replica ever takes over, set SQL_FIXED=yes")
    if replicates(sql):
        return {"role": "follower", "term": 1}
    sql.execute("SELECT " + REPLICA)
    return {"role": "unknown" if sql.fetchone()[0] else "leader", "term": 1}


class NotExecuted(Exception):
    pass


class Elsewhere(NotExecuted):
    """Another node may execute the operation."""


def accepts_writes(yes):
    if not yes:
        raise Elsewhere("this node is a replica")


def undone(error):
    """Reports whether the server says that the statement had no effect. A lost connection says nothing."""
    # A deadlock (1213) is not in the list: Galera also reports it if it loses the other nodes during a commit, which they may have
    # received (transaction::certify_commit in wsrep-lib).
    if MYSQL:  # lock timeout, a node that is not ready, a node that accepts only reads
        return error.args and error.args[0] in (1205, 1047, 1290, 1836)
    code = getattr(error, "pgcode", None) or getattr(error, "sqlstate", None) or "08000"
    return code[:2] not in ("08", "57", "58", "XX") and code != "40003"  # lost connections, shutdowns, internal errors


def connect(endpoint):
    host, port = endpoint.rsplit(":", 1)
    if MYSQL:
        connection = driver.connect(host=host, port=int(port), user=USER, password=PASSWORD, autocommit=True, connect_timeout=5)
    else:
        connection = driver.connect(host=host, port=port, user=USER, password=PASSWORD, dbname=DATABASE, client_encoding="utf8", connect_timeout=5)
        connection.autocommit = True
    sql = connection.cursor()
    sql.execute("SELECT " + REPLICA)
    if not sql.fetchone()[0] and not (MYSQL and replicates(sql)):
        statements = CREATE
        if not MYSQL and is_postgres(sql):  # two clients cannot create a table at the same time
            statements = ["SELECT pg_advisory_lock(7261)"] + CREATE + ["SELECT pg_advisory_unlock(7261)"]
        for statement in statements:
            sql.execute(statement)
    return connection


class Connection:
    """A connection that opens in the background, because a busy server may need longer than the time for one operation."""

    def __init__(self, endpoint):
        self.began, self.sql, self.error = time.monotonic(), None, None
        self.thread = threading.Thread(target=self.open, args=[endpoint], daemon=True)
        self.thread.start()

    def open(self, endpoint):
        try:
            self.sql = connect(endpoint)
        except Exception as error:  # also a missing package that the driver needs to log in
            self.error = error

    def get(self, timeout):
        self.thread.join(timeout)
        if not self.sql:
            raise Elsewhere(f"no connection: {self.error or 'the server has not answered yet'}")
        return self.sql

    def useless(self):
        """Reports whether a new connection is due. A pause protects the server, which starts a process for each connection."""
        return self.error and time.monotonic() > self.began + 0.5


def replicates(sql):
    """Reports whether this node of MySQL copies another one. Many replicas accept writes, which then exist only there."""
    for statement in "SHOW REPLICA STATUS", "SHOW SLAVE STATUS":  # the new name, and the one of older versions
        try:
            return sql.execute(statement) > 0
        except driver.ProgrammingError:
            pass
    return False


def cut(connection):
    """Ends the connection, so that a call that waits for the server returns."""
    number = connection._sock.fileno() if MYSQL else connection.fileno()
    socket.socket(fileno=os.dup(number)).shutdown(socket.SHUT_RDWR)


connections = {}  # by endpoint


def do(endpoint, op, deadline):
    if endpoint not in connections or connections[endpoint].useless():
        connections[endpoint] = Connection(endpoint)
    connection = connections[endpoint].get(max((deadline - time.monotonic()) / 2, 0))
    timer = threading.Timer(max(deadline - time.monotonic(), 0), cut, [connection])
    timer.start()
    try:
        sql = connection.cursor()
        if MYSQL and op["function"] != "status":
            accepts_writes(not replicates(sql))
        return {"outcome": "ok", "endpoint": endpoint, **execute(sql, op)}
    except (OSError, driver.Error) as error:
        if undone(error):
            raise NotExecuted(str(error))
        connections[endpoint].error, connections[endpoint].sql = error, None
        return {"outcome": "unknown", "endpoint": endpoint, "error": repr(error)}  # the server may have executed the statement
    finally:
        timer.cancel()


for line in sys.stdin:
    op = json.loads(line)
    deadline = time.monotonic() + op["timeout"]
    others = [] if op["function"] == "status" else sorted(set(op["endpoints"].values()) - {op["endpoint"]})
    for endpoint in [op["endpoint"]] + others:
        try:
            answer = do(endpoint, op, deadline)
            break
        except NotExecuted as error:
            answer = {"outcome": "failed", "error": str(error)}
            if not isinstance(error, Elsewhere) or time.monotonic() > deadline:
                break
    print(json.dumps({"id": op["id"], **answer}), flush=True)
