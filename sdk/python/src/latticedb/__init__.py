"""LatticeDB client: node discovery, load balancing and safe retries over psycopg."""

from ._balancer import NodeStatus
from ._client import Client, Consistency, Isolation, OutcomeUnknownError, UnavailableError

__all__ = ["Client", "Consistency", "Isolation", "NodeStatus", "OutcomeUnknownError", "UnavailableError"]
