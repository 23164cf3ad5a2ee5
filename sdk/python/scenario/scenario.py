"""The shared scenario. test/sdk/scenario.ts describes its output."""

import contextlib
import itertools
import sys
import threading

import psycopg

import latticedb

db = latticedb.Client(sys.argv[1], retries=30, refresh_interval=0.5, breaker_cooldown=0.2)
ids = itertools.count(1)
stop = threading.Event()


def say(line):
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def swallow(tx):
    with contextlib.suppress(psycopg.Error):
        tx.execute("select 1 / 0")


def transfer(n):
    def body(tx):
        tx.execute("update account set balance = balance - 1 where id = %s", [n % 100])
        tx.execute("update account set balance = balance + 1 where id = %s", [100 + n % 7])
        tx.execute("insert into ledger values (%s)", [n])

    try:
        db.transaction(body, isolation="serializable")
        say(f"committed {n}")
    except latticedb.OutcomeUnknownError:
        say(f"unknown {n}")
    except psycopg.Error as error:
        say(f"failed {n} {error}")


def work():
    while not stop.wait(0.05):
        transfer(next(ids))
        say("nodes " + " ".join(f"{n.address},{n.breaker},{n.requests}" for n in db.nodes()))


db.bulk_insert(
    "public.account", ["id", "balance", "Note"], [(i, 0, 'a\t"b",\\N\n\'é' if i else None) for i in range(107)]
)
say("level " + db.query("show lattice.consistency", consistency="one")[0][0])
say("default " + db.query("show lattice.consistency")[0][0])
count = "select count(*) from pg_prepared_statements where strpos(statement, %s) > 0"
say(f"prepared {db.query(count, ['strpos'])[0][0]}")
try:
    db.transaction(swallow)
except psycopg.Error:
    say("swallowed error")
say("ready")
workers = [threading.Thread(target=work) for _ in range(8)]
for worker in workers:
    worker.start()
sys.stdin.read()
stop.set()
for worker in workers:
    worker.join()
db.close()
