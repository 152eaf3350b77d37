from base64 import b64encode
from collections.abc import Callable
from dataclasses import astuple, dataclass
from os import PathLike
from pathlib import Path

import grpc


@dataclass(frozen=True, kw_only=True)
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


def channel_credentials(
    tls: TLS | None,
    username: str | None,
    password: str | None,
    token: str | Callable[[], str] | None,
) -> grpc.ChannelCredentials | None:
    if (username is None) != (password is None):
        raise ValueError("username and password must be given together")
    if username is not None and token is not None:
        raise ValueError("give either a username or a token, got both")
    anonymous = username is None and token is None
    if tls is None:
        if anonymous:
            return None
        raise ValueError("a password or token requires TLS: set tls or NARU_GRPC_CA")

    class Login(grpc.AuthMetadataPlugin):
        def __call__(self, context: object, callback: grpc.AuthMetadataPluginCallback) -> None:
            if token is None:
                header = "Basic " + b64encode(f"{username}:{password}".encode()).decode()
            else:
                header = "Bearer " + (token() if callable(token) else token)
            callback((("authorization", header),), None)

    ca, certificate, key = (
        None if path is None else Path(path).read_bytes() for path in astuple(tls)
    )
    transport = grpc.ssl_channel_credentials(ca, key, certificate)
    if anonymous:
        return transport
    return grpc.composite_channel_credentials(transport, grpc.metadata_call_credentials(Login()))
