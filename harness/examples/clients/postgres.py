#!/usr/bin/env python3
"""A client for raftlab that executes the workloads with transactions, and the workload bank, in PostgreSQL."""
import json
import os
import sys
import psycopg2

# One client at a time creates the tables. Without lock_timeout, a deadlock lasts a second (deadlock_timeout), longer than the lab waits.
SETUP = """SELECT pg_advisory_xact_lock(1);
CREATE TABLE IF NOT EXISTS items (key text PRIMARY KEY, value jsonb NOT NULL);
CREATE TABLE IF NOT EXISTS accounts (bank text, id int, balance int NOT NULL, PRIMARY KEY (bank, id)); SET lock_timeout = '100ms'"""
WRITE = "INSERT INTO items VALUES (%s, %s) ON CONFLICT (key) DO UPDATE SET value = "


def execute(sql, op):
    if op["function"] == "txn":
        for step in op["value"]:
            key = op["key"] + "/" + step[1]
            if step[0] == "append":
                sql.execute(WRITE + "items.value || excluded.value", (key, json.dumps([step[2]])))
            elif step[0] == "w":
                sql.execute(WRITE + "excluded.value", (key, json.dumps(step[2])))
            else:
                sql.execute("SELECT value FROM items WHERE key = %s", (key,))
                step[2] = (sql.fetchone() or [None])[0]
        return op["value"]
    if op["function"] not in ("read", "transfer"):
        raise psycopg2.NotSupportedError("this client has no function " + op["function"])
    sql.execute("INSERT INTO accounts SELECT %s, id, 100 FROM generate_series(0, 4) id ON CONFLICT DO NOTHING", (op["key"],))
    sql.execute("SELECT balance FROM accounts WHERE bank = %s ORDER BY id", (op["key"],))
    balances = [balance for balance, in sql]
    if op["function"] == "read":
        return balances
    source, target, amount = (op["value"][name] for name in ("from", "to", "amount"))
    if balances[source] < amount:
        return "refused"
    for account, balance in (source, balances[source] - amount), (target, balances[target] + amount):
        sql.execute("UPDATE accounts SET balance = %s WHERE bank = %s AND id = %s", (balance, op["key"], account))


connections = {}
for line in sys.stdin:
    op, outcome, answer = json.loads(line), "failed", {}  # without a COMMIT, PostgreSQL undoes the transaction
    try:
        if not (db := connections.pop(op["endpoint"], None)):
            host, port = op["endpoint"].rsplit(":", 1)
            db = psycopg2.connect(os.environ.get("DATABASE", "user=postgres"), host=host, port=port, connect_timeout=2)
            db.set_session(isolation_level=os.environ.get("ISOLATION", "SERIALIZABLE"))
            db.cursor().execute(SETUP)
            db.commit()
        answer["value"] = execute(db.cursor(), op)
        outcome = "unknown"  # from now on, the transaction may take effect even if the answer is lost
        db.commit()
        outcome, connections[op["endpoint"]] = "ok", db
    except psycopg2.Error as error:
        answer["error"] = str(error)
        if error.pgcode in ("40001", "40P01", "55P03"):  # a conflict, a deadlock, or the timeout of a lock
            db.rollback()
            outcome, connections[op["endpoint"]] = "failed", db
    print(json.dumps({"id": op["id"], "outcome": outcome, **answer}), flush=True)
