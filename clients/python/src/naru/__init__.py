"""A client for Naru's gRPC API. Start with `Client`."""

from naru._client import Client
from naru._credentials import TLS
from naru._errors import Error, ProduceError, Reject
from naru._notices import Gap, OpenTransaction
from naru._records import Delivery, Record, RecordMetadata

__all__ = [
    "TLS",
    "Client",
    "Delivery",
    "Error",
    "Gap",
    "OpenTransaction",
    "ProduceError",
    "Record",
    "RecordMetadata",
    "Reject",
]
