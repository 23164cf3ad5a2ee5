"""Least-requests load balancing, with a circuit breaker for each node."""

import math
import threading
import time
from dataclasses import dataclass, field
from functools import partial
from typing import Literal

from psycopg import Connection
from psycopg_pool import ConnectionPool

from ._health import UNAVAILABLE, WELL, Health, sever

FAILURES_TO_OPEN = 3
MAX_DOUBLINGS = 5
IDLE_LIMIT = 5

Breaker = Literal["closed", "open", "half-open"]


@dataclass(frozen=True)
class NodeStatus:
    address: str
    breaker: Breaker
    requests: int
    """Attempts that the node has completed."""


@dataclass(eq=False)
class Node:
    address: str
    seed: bool
    serving: bool
    pool: ConnectionPool | None = None
    active: int = 0
    requests: int = 0
    last_pick: int = 0
    failures: int = 0
    open_until: float = 0
    health: Health = field(default_factory=Health)
    in_use: set[Connection] = field(default_factory=set)

    @property
    def breaker(self) -> Breaker:
        if self.failures < FAILURES_TO_OPEN:
            return "closed"
        return "open" if time.monotonic() < self.open_until else "half-open"


class Balancer:
    def __init__(self, seeds: list[str], cooldown: float) -> None:
        self.lock = threading.Lock()
        self.nodes = {address: Node(address, seed=True, serving=True) for address in seeds}
        self._cooldown = cooldown
        self._picks = 0
        self.last_use = -math.inf

    def pick(self, tried: list[Node]) -> Node | None:
        """Reserve a serving node, or else a seed. A half-open node takes one request at a time."""
        with self.lock:
            usable = [
                node
                for node in self.nodes.values()
                if (node.serving or node.seed)
                and node not in tried
                and (node.breaker == "closed" or (node.breaker == "half-open" and node.active == 0))
            ]
            self._watch_nodes()
            nearest = min(n.health.quickest for n in self.nodes.values())
            node = min(
                usable,
                key=lambda n: (n.health.sickness, not n.serving, n.health.is_far(nearest), n.active, n.last_pick),
                default=None,
            )
            if node is not None:
                self._picks += 1
                node.last_pick = self._picks
                node.active += 1
            return node

    def _watch_nodes(self) -> None:
        self.last_use = time.monotonic()
        for node in self.nodes.values():
            if len(self.nodes) > 1 and node.health.next_watch <= self.last_use and not node.address.startswith("/"):
                node.health.next_watch = math.inf
                arguments = (node.address, partial(self._checked, node))
                threading.Thread(target=node.health.watch, args=arguments, daemon=True).start()

    def has_left(self, node: Node) -> bool:
        """Return whether the node is silent or unavailable, and another is well."""
        with self.lock:
            return node.health.condition == UNAVAILABLE and any(n.health.condition == WELL for n in self.nodes.values())

    def _checked(self, node: Node) -> bool:
        if self.has_left(node):
            for connection in node.in_use.copy():
                sever(connection)
        with self.lock:
            in_use = time.monotonic() - self.last_use < IDLE_LIMIT or any(n.active for n in self.nodes.values())
            return in_use and self.nodes.get(node.address) is node

    def release(self, node: Node, failed: bool) -> None:
        with self.lock:
            node.active -= 1
            if not failed:
                node.failures = 0
                node.requests += 1
            elif node.breaker != "open":
                node.failures += 1
                doublings = min(max(0, node.failures - FAILURES_TO_OPEN), MAX_DOUBLINGS)
                node.open_until = time.monotonic() + self._cooldown * 2**doublings

    def update(self, members: dict[str, bool]) -> list[Node]:
        """Adopt the cluster's addresses and whether each serves. Return the nodes that were dropped."""
        with self.lock:
            for address in members:
                self.nodes.setdefault(address, Node(address, seed=False, serving=False))
            for node in self.nodes.values():
                node.serving = members.get(node.address, False)
            gone = [n for n in self.nodes.values() if n.address not in members and not n.seed and n.active == 0]
            return [self.nodes.pop(node.address) for node in gone]

    def status(self) -> list[NodeStatus]:
        with self.lock:
            return [NodeStatus(node.address, node.breaker, node.requests) for node in self.nodes.values()]
