"""A client for Atoll that keeps a session, retries safely and moves between regions."""

from ._async_client import AsyncClient
from ._client import Client
from ._errors import AtollError
from ._ledger import Advice, Conflict, ConflictVersion, Place, Question, Settled
from ._options import BatchOperation, CallOptions, ListOptions, ReadOptions
from ._shapes import Change, Item, Operation, Page, Receipt, Sibling, WriteOptions

__all__ = [
    "Advice", "AsyncClient", "AtollError", "BatchOperation", "CallOptions", "Change", "Client", "Conflict", "ConflictVersion", "Item",
    "ListOptions", "Operation", "Page", "Place", "Question", "ReadOptions", "Receipt", "Settled", "Sibling", "WriteOptions",
]
