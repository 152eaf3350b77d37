from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BrokerSummary(_message.Message):
    __slots__ = ("node_id", "rack", "is_fenced", "leaders", "replicas", "host_id", "shard_id", "demotions")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    RACK_FIELD_NUMBER: _ClassVar[int]
    IS_FENCED_FIELD_NUMBER: _ClassVar[int]
    LEADERS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    HOST_ID_FIELD_NUMBER: _ClassVar[int]
    SHARD_ID_FIELD_NUMBER: _ClassVar[int]
    DEMOTIONS_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    rack: str
    is_fenced: bool
    leaders: int
    replicas: int
    host_id: str
    shard_id: int
    demotions: _containers.RepeatedCompositeFieldContainer[Demotion]
    def __init__(self, node_id: _Optional[int] = ..., rack: _Optional[str] = ..., is_fenced: _Optional[bool] = ..., leaders: _Optional[int] = ..., replicas: _Optional[int] = ..., host_id: _Optional[str] = ..., shard_id: _Optional[int] = ..., demotions: _Optional[_Iterable[_Union[Demotion, _Mapping]]] = ...) -> None: ...

class Demotion(_message.Message):
    __slots__ = ("reason", "directory")
    REASON_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    reason: str
    directory: str
    def __init__(self, reason: _Optional[str] = ..., directory: _Optional[str] = ...) -> None: ...

class LogDirectory(_message.Message):
    __slots__ = ("path", "failure", "size_bytes", "total_bytes", "usable_bytes")
    PATH_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    USABLE_BYTES_FIELD_NUMBER: _ClassVar[int]
    path: str
    failure: str
    size_bytes: int
    total_bytes: int
    usable_bytes: int
    def __init__(self, path: _Optional[str] = ..., failure: _Optional[str] = ..., size_bytes: _Optional[int] = ..., total_bytes: _Optional[int] = ..., usable_bytes: _Optional[int] = ...) -> None: ...

class ListBrokersRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListBrokersResponse(_message.Message):
    __slots__ = ("brokers",)
    BROKERS_FIELD_NUMBER: _ClassVar[int]
    brokers: _containers.RepeatedCompositeFieldContainer[BrokerSummary]
    def __init__(self, brokers: _Optional[_Iterable[_Union[BrokerSummary, _Mapping]]] = ...) -> None: ...

class GetBrokerRequest(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class GetBrokerResponse(_message.Message):
    __slots__ = ("broker", "log_directories")
    BROKER_FIELD_NUMBER: _ClassVar[int]
    LOG_DIRECTORIES_FIELD_NUMBER: _ClassVar[int]
    broker: BrokerSummary
    log_directories: _containers.RepeatedCompositeFieldContainer[LogDirectory]
    def __init__(self, broker: _Optional[_Union[BrokerSummary, _Mapping]] = ..., log_directories: _Optional[_Iterable[_Union[LogDirectory, _Mapping]]] = ...) -> None: ...

class CheckSafeToStopRequest(_message.Message):
    __slots__ = ("node_id", "whole_host")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    WHOLE_HOST_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    whole_host: bool
    def __init__(self, node_id: _Optional[int] = ..., whole_host: _Optional[bool] = ...) -> None: ...

class CheckSafeToStopResponse(_message.Message):
    __slots__ = ("is_safe", "reasons")
    IS_SAFE_FIELD_NUMBER: _ClassVar[int]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    is_safe: bool
    reasons: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, is_safe: _Optional[bool] = ..., reasons: _Optional[_Iterable[str]] = ...) -> None: ...

class DemoteBrokerRequest(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class DemoteBrokerResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ReinstateBrokerRequest(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class ReinstateBrokerResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class UnregisterBrokerRequest(_message.Message):
    __slots__ = ("node_id", "validate_only")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    validate_only: bool
    def __init__(self, node_id: _Optional[int] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class UnregisterBrokerResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
