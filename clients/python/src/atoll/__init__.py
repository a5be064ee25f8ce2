"""A client for Atoll that keeps a session, retries safely and moves between regions."""

from ._async_client import AsyncClient
from ._client import Client
from ._errors import AtollError
from ._inspection_types import CollectionTable, ConflictDetail, ConflictSearch, ElementChange, ElementPage, KeyCopy, KeySummary, ResolutionPreview
from ._ledger import Advice, Conflict, ConflictVersion, Place, Question, Settled
from ._options import BatchOperation, CallOptions, ListOptions, ReadOptions
from ._shapes import Change, FeedEvent, Item, Operation, Page, Receipt, Sibling, Write, WriteOptions

__all__ = [
    "Advice", "AsyncClient", "AtollError", "BatchOperation", "CallOptions", "Change", "Client", "CollectionTable", "Conflict",
    "ConflictDetail", "ConflictSearch", "ConflictVersion", "ElementChange", "ElementPage", "FeedEvent", "Item", "KeyCopy", "KeySummary",
    "ListOptions", "Operation", "Page", "Place", "Question", "ReadOptions", "Receipt", "ResolutionPreview", "Settled", "Sibling", "Write",
    "WriteOptions",
]
