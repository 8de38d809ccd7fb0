"""A client for KissVDB.

    from kissvdb import Client

    with Client("http://localhost:9917") as db:
        db.put("job:1", {"state": "waiting"}, ttl=3600)
        print(db.get("job:1").value)

`AsyncClient` has the same methods for asyncio. docs/PYTHON.md is the manual.
"""

from .aio.client import AsyncClient
from .aio.documents import AsyncDocuments
from .aio.lock import AsyncLock
from .aio.queue import AsyncJob, AsyncQueue
from .aio.sql import AsyncSQLTransaction
from .aio.vectors import AsyncVectors
from .embedding import Answer, EmbeddingFailure, EmbeddingStatus, PassageHit
from .errors import (
    AccessDenied,
    Conflict,
    Error,
    InvalidRequest,
    NotFound,
    Unavailable,
    UnknownOutcome,
)
from .files import File
from .models import (
    Cluster,
    Collection,
    Document,
    Event,
    Hit,
    Item,
    Live,
    LiveResults,
    Member,
    Point,
    Put,
    Result,
    Rows,
    View,
    literal,
    store_time,
)
from .search import DocumentHit, FacetValue, Fragment, SearchResult
from .sync.client import Client
from .sync.documents import Documents
from .sync.lock import Lock
from .sync.queue import Job, Queue
from .sync.sql import SQLTransaction
from .sync.vectors import Vectors
from .transaction import Outcome, Transaction

__all__ = [
    "AccessDenied",
    "Answer",
    "AsyncClient",
    "AsyncDocuments",
    "AsyncJob",
    "AsyncLock",
    "AsyncQueue",
    "AsyncSQLTransaction",
    "AsyncVectors",
    "Client",
    "Cluster",
    "Collection",
    "Conflict",
    "Document",
    "DocumentHit",
    "Documents",
    "EmbeddingFailure",
    "EmbeddingStatus",
    "Error",
    "Event",
    "FacetValue",
    "File",
    "Fragment",
    "Hit",
    "InvalidRequest",
    "Item",
    "Job",
    "Live",
    "LiveResults",
    "Lock",
    "Member",
    "NotFound",
    "Outcome",
    "PassageHit",
    "Point",
    "Put",
    "Queue",
    "Result",
    "Rows",
    "SQLTransaction",
    "SearchResult",
    "Transaction",
    "Unavailable",
    "UnknownOutcome",
    "Vectors",
    "View",
    "literal",
    "store_time",
]
