"""A channel that balances calls round-robin across the available brokers."""

import json
import os
import socket

import grpc

BROKERS = os.environ.get("NARU_GRPC", "localhost:9192,localhost:9193,localhost:9194")

SERVICE_CONFIG = {
    "loadBalancingConfig": [{"round_robin": {}}],
    "methodConfig": [{"name": [{}], "waitForReady": True}],
}


def connect() -> grpc.Channel:
    brokers = [broker.rsplit(":", 1) for broker in BROKERS.split(",")]
    target = "ipv4:" + ",".join(f"{socket.gethostbyname(host)}:{port}" for host, port in brokers)
    options = {
        "grpc.service_config": json.dumps(SERVICE_CONFIG),
        # Reconnect quickly; the default backoff reaches two minutes.
        "grpc.max_reconnect_backoff_ms": 1000,
    }
    return grpc.insecure_channel(target, list(options.items()))


def is_retriable(error: grpc.RpcError) -> bool:
    """Whether the broker is down or slow, so that the call should be retried on another one."""
    return error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
