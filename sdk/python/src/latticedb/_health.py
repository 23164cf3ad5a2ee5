"""Health checks of one node, on a connection of their own, so that a long query is never taken for a dead node."""

import contextlib
import errno
import math
import socket
import struct
import time
from collections.abc import Callable

import psycopg

INTERVAL = 0.25
SILENCE_LIMIT = 1.5
UNSUPPORTED_REST = 600
NEAR_LIMIT = 0.015
DISTANCE_SAMPLES = 8
REQUEST = struct.pack("!ii", 8, 80890001)
WELL, SHEDDING, UNAVAILABLE = b"W", b"S", b"U"


class Health:
    def __init__(self) -> None:
        self.condition = b""
        self.quickest = math.inf
        self.next_watch = 0.0
        """When the checks may start again. Infinite while they run."""
        self._samples = 0

    @property
    def sickness(self) -> int:
        return 2 if self.condition == UNAVAILABLE else int(self.condition == SHEDDING)

    def is_far(self, nearest: float) -> bool:
        return self._samples >= DISTANCE_SAMPLES and self.quickest > nearest + NEAR_LIMIT

    def watch(self, address: str, goes_on: Callable[[], bool]) -> None:
        """Check the node until `goes_on`, which is called after each check, returns False."""
        host, _, port = address.rpartition(":")
        while True:
            try:
                with socket.create_connection((host.strip("[]"), int(port)), SILENCE_LIMIT) as channel:
                    while self._check(channel) and goes_on():
                        time.sleep(INTERVAL)
                self.next_watch = 0 if self.condition else time.monotonic() + UNSUPPORTED_REST
                return
            except OSError as error:
                # A refusal is no silence: a node that drains still serves its sessions.
                silent = isinstance(error, TimeoutError) or error.errno == errno.EHOSTUNREACH
                self.condition = UNAVAILABLE if silent else b""
            if not goes_on():
                self.next_watch = 0
                return
            time.sleep(INTERVAL)

    def _check(self, channel: socket.socket) -> bool:
        """Return False for a server without health checks."""
        start = time.monotonic()
        channel.sendall(REQUEST)
        response = channel.recv(1)
        if not response:
            raise ConnectionResetError
        self.condition = response if response in (WELL, SHEDDING, UNAVAILABLE) else b""
        if self.condition:
            self.quickest = min(self.quickest, time.monotonic() - start)
            self._samples += 1
        return bool(self.condition)


def sever(connection: psycopg.Connection) -> None:
    """End a connection on which another thread waits."""
    with (
        contextlib.suppress(OSError, psycopg.Error),
        socket.fromfd(connection.fileno(), socket.AF_INET, socket.SOCK_STREAM) as duplicate,
    ):
        duplicate.shutdown(socket.SHUT_RDWR)
