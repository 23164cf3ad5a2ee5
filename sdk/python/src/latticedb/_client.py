"""The client: connection pools, discovery and the retry rules."""

import math
import random
import threading
import time
from collections.abc import Callable, Collection, Sequence
from typing import Any, Literal, Self, cast, get_args

import psycopg
from psycopg import Connection, sql
from psycopg.abc import Params, QueryNoTemplate
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from psycopg.pq import TransactionStatus
from psycopg.rows import TupleRow
from psycopg_pool import ConnectionPool, PoolTimeout

from ._balancer import Balancer, Node, NodeStatus
from ._health import INTERVAL

Consistency = Literal["one", "two", "quorum", "local_quorum", "all"]
Isolation = Literal["read committed", "repeatable read", "serializable"]

# Serialization failure, deadlock, unavailable partition, node not ready: the server has rolled back.
NO_EFFECT = {"40001", "40P01", "08006", "57P03"}

# Loopback addresses count only if the client reached this node by one. Through a tunnel they name other servers.
MEMBERS = r"""select sql_address, liveness = 'alive' and state in ('write', 'read') from pg_catalog.lattice_nodes
where liveness <> 'left' and sql_address is not null and (sql_address !~ '^(127\.|localhost:|\[::1?\]|0\.0\.0\.0:)'
or replace(%s, 'localhost:', '127.0.0.1:') in (select sql_address from pg_catalog.lattice_nodes))"""


class OutcomeUnknownError(psycopg.Error):
    """A write may or may not have committed. Check before repeating it."""


class UnavailableError(psycopg.OperationalError):
    """No node accepted a connection. The call had no effect."""


class Client:
    """A thread-safe client of one cluster. The hosts of `url` are the seeds. Times are in seconds."""

    def __init__(
        self,
        url: str,
        *,
        max_connections: int = 10,
        retries: int = 10,
        refresh_interval: float = 5,
        breaker_cooldown: float = 1,
    ) -> None:
        if max_connections < 1:
            raise ValueError("max_connections must be at least 1")
        params = {"user": "lattice", "connect_timeout": 5, **conninfo_to_dict(url)}
        hosts = str(params.pop("host", "127.0.0.1")).split(",")
        ports = str(params.pop("port", "")).split(",")
        ports = ports * len(hosts) if len(ports) == 1 else ports
        seeds = [f"{f'[{h}]' if ':' in h else h}:{p or 7432}" for h, p in zip(hosts, ports, strict=True)]
        self._params = params
        self._balancer = Balancer(seeds, breaker_cooldown)
        self._max_connections = max_connections
        self._slots = threading.Semaphore(max_connections)
        self._retries = retries
        self._refresh_interval = refresh_interval
        self._next_refresh = 0.0
        self._closed = False
        try:
            self._run(lambda _: None, None, read_only=True, retries=0)
        except BaseException:
            self.close()
            raise

    def transaction[T](
        self,
        body: Callable[[Connection], T],
        *,
        isolation: Isolation | None = None,
        read_only: bool = False,
        consistency: Consistency | None = None,
    ) -> T:
        """Run `body` and commit. It runs again after a failure that had no effect, so it must be safe to repeat."""
        begin = "BEGIN READ ONLY" if read_only else "BEGIN"
        if isolation is not None:
            begin += f" ISOLATION LEVEL {_checked(isolation, get_args(Isolation))}"
        if consistency is not None:
            begin += f"; SET LOCAL lattice.consistency = '{_checked(consistency, get_args(Consistency))}'"
        return self._run(body, begin, read_only, self._retries)

    def query(
        self, query: QueryNoTemplate, params: Params | None = None, *, consistency: Consistency | None = None
    ) -> list[TupleRow]:
        """Return the rows of a query. It runs read-only, so it is retried after any lost connection."""
        return self.transaction(
            lambda tx: tx.execute(query, params, prepare=bool(params)).fetchall(),
            read_only=True,
            consistency=consistency,
        )

    def execute(
        self, query: QueryNoTemplate, params: Params | None = None, *, consistency: Consistency | None = None
    ) -> int:
        """Run one statement in a transaction and return its row count."""
        return self.transaction(
            lambda tx: max(0, tx.execute(query, params, prepare=bool(params)).rowcount), consistency=consistency
        )

    def bulk_insert(
        self,
        table: str,
        columns: Sequence[str],
        rows: Collection[Sequence[Any]],
        *,
        consistency: Consistency | None = None,
    ) -> int:
        """Insert rows with COPY in one transaction. `table` is `name` or `schema.name`, unquoted."""
        if not isinstance(rows, Collection):
            raise TypeError("rows must be a collection such as a list, because a retry reads them again")
        names = sql.SQL(", ").join(map(sql.Identifier, columns))
        statement = sql.SQL("COPY {} ({}) FROM STDIN").format(sql.Identifier(*table.split(".")), names)

        def load(tx: Connection) -> int:
            with tx.cursor() as cursor:
                with cursor.copy(statement) as copy:
                    for row in rows:
                        copy.write_row(row)
                return cursor.rowcount

        return self.transaction(load, consistency=consistency)

    def nodes(self) -> list[NodeStatus]:
        """Return the known nodes and the state of their circuit breakers."""
        return self._balancer.status()

    def close(self) -> None:
        with self._balancer.lock:
            self._closed = True
            self._balancer.last_use = -math.inf
            nodes = list(self._balancer.nodes.values())
        _close_pools(nodes)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _run[T](self, body: Callable[[Connection], T], begin: str | None, read_only: bool, retries: int) -> T:
        attempt = 0
        while True:
            try:
                with self._slots:
                    return self._attempt(body, begin, read_only)
            except _Retry as retry:
                error = retry.error
            except _InDoubt as doubt:
                if self._has_committed(doubt.token, doubt.error):
                    return cast(T, doubt.result)
                error = doubt.error
            if attempt >= retries:
                raise error
            time.sleep(min(1, 0.01 * 2 ** min(attempt, 7)) * random.uniform(0.5, 1))
            attempt += 1

    def _has_committed(self, token: str, cause: psycopg.Error) -> bool:
        """Ask any node. After False the transaction can never commit."""
        try:
            return bool(self.query("select pg_catalog.lattice_commit_outcome(%s)", [token])[0][0])
        except psycopg.Error as error:
            raise OutcomeUnknownError(f"the outcome of the transaction is unknown: {cause}") from error

    def _attempt[T](self, body: Callable[[Connection], T], begin: str | None, read_only: bool) -> T:
        node, pool, connection = self._connect()
        node.in_use.add(connection)
        committing = failed = False
        token: str | None = None
        try:
            self._discover(node, connection)
            if begin is not None:
                connection.execute(begin, prepare=False)
            result = body(connection)
            if connection.info.transaction_status == TransactionStatus.INERROR:
                raise psycopg.errors.InFailedSqlTransaction("rolled back: a statement of the transaction had failed")
            committing = not read_only and not connection.closed
            if committing:
                token = connection.info.parameter_status("lattice.commit_token")
            connection.commit()
            return result
        except psycopg.Error as error:
            lost = connection.closed
            failed = lost or error.sqlstate == "57P03"
            if error.sqlstate == "40003" or (lost and committing):
                if token:
                    raise _InDoubt(token, result, error) from error
                raise OutcomeUnknownError(f"the outcome of the transaction is unknown: {error}") from error
            if lost or error.sqlstate in NO_EFFECT:
                raise _Retry(error) from error
            raise
        finally:
            if connection.info.transaction_status != TransactionStatus.IDLE:
                try:
                    connection.rollback()
                except psycopg.Error:
                    connection.close()
            node.in_use.discard(connection)
            pool.putconn(connection)
            if failed:
                pool.drain()
            self._balancer.release(node, failed)

    def _connect(self) -> tuple[Node, ConnectionPool, Connection]:
        tried: list[Node] = []
        cause: Exception | None = None
        while not self._closed and (node := self._balancer.pick(tried)):
            try:
                pool = self._pool(node)
                return node, pool, self._take(node, pool)
            except psycopg.OperationalError as error:
                self._balancer.release(node, failed=True)
                tried.append(node)
                cause = error
        if self._closed:
            raise psycopg.InterfaceError("the client is closed")
        raise _Retry(UnavailableError(f"no node is available: {cause or 'all circuit breakers are open'}"))

    def _take(self, node: Node, pool: ConnectionPool) -> Connection:
        deadline = time.monotonic() + pool.timeout
        while True:
            try:
                return pool.getconn(INTERVAL)
            except PoolTimeout:
                if time.monotonic() > deadline or self._balancer.has_left(node):
                    raise

    def _pool(self, node: Node) -> ConnectionPool:
        if node.pool is not None and node.failures == 0:
            return node.pool
        host, _, port = node.address.rpartition(":")
        conninfo = make_conninfo("", **self._params, host=host.strip("[]"), port=port)
        # A pool reports a refused connection only as a timeout. A direct one fails at once, with the cause.
        with psycopg.connect(conninfo) as connection:
            options = connection.info.options  # They may come from PGOPTIONS or a service file.
        if node.pool is None:
            conninfo = _with_tokens(conninfo, options)
        timeout = float(self._params["connect_timeout"] or 0) or 30
        with self._balancer.lock:
            node.pool = node.pool or ConnectionPool(
                conninfo,
                kwargs={"autocommit": True},
                min_size=0,
                max_size=self._max_connections,
                timeout=timeout,
                reconnect_timeout=timeout,
                open=True,
            )
            return node.pool

    def _discover(self, node: Node, connection: Connection) -> None:
        if self._refresh_interval <= 0 or time.monotonic() < self._next_refresh:
            return
        self._next_refresh = time.monotonic() + self._refresh_interval
        try:
            members: dict[str, bool] = dict(connection.execute(MEMBERS, [node.address]).fetchall())
        except psycopg.Error:
            if connection.closed:
                raise
            return  # Without the view, the known nodes stay.
        if members:
            _close_pools(self._balancer.update(members))


class _Retry(Exception):
    """An attempt failed without effect."""

    def __init__(self, error: psycopg.Error) -> None:
        self.error = error


class _InDoubt(Exception):
    """A commit with this token has no response."""

    def __init__(self, token: str, result: object, error: psycopg.Error) -> None:
        self.token = token
        self.result = result
        self.error = error


def _with_tokens(conninfo: str, options: str) -> str:
    """Turn commit tokens on, unless the server is a pooler such as PgBouncer, which rejects the option."""
    with_tokens = make_conninfo(conninfo, options=f"-c lattice.commit_tokens=on {options}")
    try:
        psycopg.connect(with_tokens).close()
    except psycopg.OperationalError as error:
        # libpq gives a failed connection no SQLSTATE.
        if "unsupported startup parameter" in str(error):
            return conninfo
        raise
    return with_tokens


def _checked(value: str, choices: tuple[str, ...]) -> str:
    if value not in choices:
        raise ValueError(f"{value!r} is not one of {', '.join(choices)}")
    return value


def _close_pools(nodes: list[Node]) -> None:
    for node in nodes:
        if node.pool is not None:
            node.pool.close()
