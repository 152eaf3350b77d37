"""A client for Naru's gRPC API. Start with `Client`, or with `aio.Client` for asyncio."""

from naru import aio
from naru._admin import PartitionLag
from naru._client import Client, Consumer, Tail
from naru._credentials import TLS
from naru._errors import Error, ProduceError, Reject
from naru._future import ProduceFuture
from naru._notices import Gap, OpenTransaction
from naru._records import Delivery, Record, RecordMetadata

__all__ = [
    "TLS",
    "Client",
    "Consumer",
    "Delivery",
    "Error",
    "Gap",
    "OpenTransaction",
    "PartitionLag",
    "ProduceError",
    "ProduceFuture",
    "Record",
    "RecordMetadata",
    "Reject",
    "Tail",
    "aio",
]
