"""Serializes the records of a ProduceRequest, several times faster than protobuf's messages do.

A message is the concatenation of its fields (https://protobuf.dev/programming-guides/encoding/), so
a request is its other fields followed by its records.
"""

from collections.abc import Callable, Mapping
from datetime import datetime
from functools import lru_cache

from naru._outbox import RECORD_OVERHEAD_BYTES, Entry
from naru._records import Data, Headers, check_integer, epoch_ms

# Brokers reject requests above 16 MiB with RESOURCE_EXHAUSTED, which would be retried in vain.
MAX_RECORD_BYTES = 16 * 1024 * 1024 - 1024


def _varint(number: int) -> bytes:
    encoded = bytearray()
    while number > 0x7F:
        encoded.append(number & 0x7F | 0x80)
        number >>= 7
    encoded.append(number)
    return bytes(encoded)


def _prefix_of(field_number: int) -> Callable[[int], bytes]:
    """Return a function from the length of a field to the bytes that precede its payload."""
    tag = _varint(field_number << 3 | 2)
    return lru_cache(4096)(lambda length: tag + _varint(length))


# The fields of ProduceRequest, Record and Header.
_record_prefix = _prefix_of(3)
_TIMESTAMP_TAG = _varint(2 << 3)
_key_prefix, _value_prefix, _header_prefix = _prefix_of(3), _prefix_of(4), _prefix_of(5)
_name_prefix, _header_value_prefix = _prefix_of(1), _prefix_of(2)


def entry_of(
    value: Data, key: Data, headers: Headers, partition: int | None, timestamp: datetime | None
) -> Entry:
    """Check and copy a record."""
    if partition is not None:
        check_integer("partition", partition, 0)
    is_hashed = partition is None and key is not None
    before_key = before_value = after_value = b""
    count = 1
    if key is None:
        key = b""
    else:
        key = key if type(key) is bytes else _bytes("key", key)
        before_key = _key_prefix(len(key))
    if value is None:
        value = b""
    else:
        value = value if type(value) is bytes else _bytes("value", value)
        before_value = _value_prefix(len(value))
    if timestamp is not None:
        before_key = _TIMESTAMP_TAG + _varint(epoch_ms(timestamp) % 2**64) + before_key
    if headers:
        fields = _encode_headers(headers)
        after_value = b"".join(fields)
        count += len(fields)
    length = len(before_key) + len(key) + len(before_value) + len(value) + len(after_value)
    if (size := length + RECORD_OVERHEAD_BYTES) > MAX_RECORD_BYTES:
        raise ValueError(f"a record must have at most {MAX_RECORD_BYTES} bytes, got {size}")
    data = b"".join((_record_prefix(length), before_key, key, before_value, value, after_value))
    return Entry(partition, is_hashed, data, size, count)


def _encode_headers(headers: Headers) -> list[bytes]:
    fields = []
    for pair in headers.items() if isinstance(headers, Mapping) else headers:
        if not isinstance(pair, (tuple, list)):
            raise TypeError(f"headers must be a mapping or (name, value) pairs, got {headers!r}")
        name, value = pair
        if not isinstance(name, str):
            raise TypeError(f"a header's name must be a string, got {name!r}")
        field = name.encode()
        field = field and _name_prefix(len(field)) + field
        if value is not None:
            value = value if type(value) is bytes else _bytes(f"header {name}", value)
            field += _header_value_prefix(len(value)) + value
        fields.append(_header_prefix(len(field)) + field)
    return fields


def _bytes(subject: str, data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"{subject} must be str, bytes or None, got {type(data).__name__}")
