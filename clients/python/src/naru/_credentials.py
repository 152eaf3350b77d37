import time
from base64 import b64encode
from collections.abc import Callable, Sequence
from dataclasses import astuple, dataclass
from os import PathLike
from pathlib import Path
from typing import Any

import grpc


@dataclass(frozen=True)
class TLS:
    """Paths of PEM files.

    `ca` verifies the brokers, and defaults to the public authorities. `certificate` and `key`
    identify the client to brokers that ask for it.
    """

    ca: str | PathLike[str] | None = None
    certificate: str | PathLike[str] | None = None
    key: str | PathLike[str] | None = None

    def __post_init__(self) -> None:
        if (self.certificate is None) != (self.key is None):
            raise ValueError("certificate and key must be given together")


@dataclass(frozen=True)
class Credentials:
    """What a channel needs for TLS, and for a login if it has an `authorization` header."""

    transport: grpc.ChannelCredentials
    authorization: Callable[[], str] | None

    def connect(
        self, address: str, options: Sequence[tuple[str, object]], *, login: bool
    ) -> grpc.Channel:
        channel = grpc.secure_channel(address, self.transport, options)
        if self.authorization is None or not login:
            return channel
        return grpc.intercept_channel(channel, _Login(self.authorization))


class _LoginError(grpc.RpcError):
    """The application has supplied no token. Its identity provider may recover."""

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.UNAVAILABLE

    def details(self) -> str:
        return str(self)


class _Login(
    grpc.UnaryUnaryClientInterceptor,
    grpc.UnaryStreamClientInterceptor,
    grpc.StreamUnaryClientInterceptor,
    grpc.StreamStreamClientInterceptor,
):
    """Adds the header to each call, in the calling thread.

    grpcio's call credentials would do the same, but one of its native threads needs the GIL to
    free them after their channel is closed. A fork holds the GIL while it waits for those threads,
    so a fork just after a failover or `close` would deadlock the parent.
    """

    def __init__(self, authorization: Callable[[], str]) -> None:
        self._authorization = authorization

    def _intercept(
        self, continuation: Callable[..., Any], details: grpc.ClientCallDetails, request: object
    ) -> Any:
        began = time.monotonic()
        try:
            header = self._authorization()
        except Exception as error:
            raise _LoginError(f"cannot get a token: {error!r}") from error
        if not (header.isascii() and header.isprintable()):
            raise _LoginError("a token must consist of printable ASCII characters")
        # The call keeps its own value for each detail that is not set here.
        changed = grpc.ClientCallDetails()
        changed.metadata = (*(details.metadata or ()), ("authorization", header))
        if details.timeout is not None:
            # The time to get the token is part of the call's timeout.
            changed.timeout = details.timeout - (time.monotonic() - began)
            if changed.timeout <= 0:
                raise _LoginError(f"cannot get a token within {details.timeout:g} s")
        return continuation(changed, request)

    intercept_unary_unary: Any = _intercept
    intercept_unary_stream: Any = _intercept
    intercept_stream_unary: Any = _intercept
    intercept_stream_stream: Any = _intercept


def channel_credentials(
    tls: TLS | None,
    username: str | None,
    password: str | None,
    token: str | Callable[[], str] | None,
) -> Credentials | None:
    if (username is None) != (password is None):
        raise ValueError("username and password must be given together")
    if username is not None and token is not None:
        raise ValueError("give either a username or a token, got both")
    anonymous = username is None and token is None
    if tls is None:
        if anonymous:
            return None
        raise ValueError("a password or token requires TLS: set tls or NARU_GRPC_CA")

    def authorization() -> str:
        if token is None:
            return "Basic " + b64encode(f"{username}:{password}".encode()).decode()
        return "Bearer " + (token() if callable(token) else token)

    ca, certificate, key = (
        None if path is None else Path(path).read_bytes() for path in astuple(tls)
    )
    transport = grpc.ssl_channel_credentials(ca, key, certificate)
    return Credentials(transport, None if anonymous else authorization)
