"""A client for Atoll that keeps a session, retries safely and moves between regions."""

from ._client import Client
from ._errors import AtollError
from ._shapes import Change, Item, Operation, Receipt, Sibling, WriteOptions

__all__ = ["AtollError", "Change", "Client", "Item", "Operation", "Receipt", "Sibling", "WriteOptions"]
