"""Moves money between two accounts: python transfer.py postgres://lattice@127.0.0.1:7432/lattice"""

import sys

from psycopg import Connection

import latticedb


def transfer(tx: Connection) -> None:
    tx.execute("update wallet set balance = balance - %s where id = 1", [30])
    tx.execute("update wallet set balance = balance + %s where id = 2", [30])


with latticedb.Client(sys.argv[1]) as db:
    db.execute("create table wallet (id int primary key, balance int not null)")
    db.bulk_insert("wallet", ["id", "balance"], [(1, 100), (2, 100)])
    try:
        db.transaction(transfer, isolation="serializable")
    except latticedb.OutcomeUnknownError:
        print("check the balances before repeating the transfer")
    print("balance:", db.query("select balance from wallet where id = %s", [2])[0][0])
    db.execute("drop table wallet")
