import grpc


class Error(Exception):
    """A call has failed for good. `code` is its gRPC status."""

    def __init__(self, message: str, code: grpc.StatusCode = grpc.StatusCode.UNKNOWN) -> None:
        super().__init__(message)
        self.code = code


class ProduceError(Error):
    """A record was not acknowledged. If `outcome_unknown`, it may have been written anyway."""

    def __init__(
        self,
        message: str,
        code: grpc.StatusCode = grpc.StatusCode.UNKNOWN,
        *,
        outcome_unknown: bool = False,
    ) -> None:
        super().__init__(message, code)
        self.outcome_unknown = outcome_unknown

    def __str__(self) -> str:
        outcome = "may have been written" if self.outcome_unknown else "not written"
        return f"{super().__str__()} ({outcome})"


class Reject(Exception):
    """Raised by a queue handler to send its record to the dead-letter topic without a retry."""


class TransientError(Error):
    """An attempt has failed, and another one may succeed."""


_TRANSIENT_CODES = {
    grpc.StatusCode.ABORTED,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
    grpc.StatusCode.UNAVAILABLE,
    # Proxies report a broken stream as any of the following.
    grpc.StatusCode.CANCELLED,
    grpc.StatusCode.INTERNAL,
    grpc.StatusCode.UNKNOWN,
}


def classify(status: grpc.RpcError, *, established: bool = False) -> Error:
    """Convert a status. If the stream was `established`, its token was valid and has expired."""
    code = status.code()
    expired = established and code is grpc.StatusCode.UNAUTHENTICATED
    kind = TransientError if expired or code in _TRANSIENT_CODES else Error
    return kind(status.details() or code.name, code)
