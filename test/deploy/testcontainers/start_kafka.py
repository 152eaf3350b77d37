"""Usage: start_kafka.py IMAGE MODE. Starts a container, prints its bootstrap servers, and stops it
at the end of the standard input. MODE is `default` or `kraft`."""

import sys

from testcontainers.community.kafka import KafkaContainer

image, mode = sys.argv[1:]
container = KafkaContainer(image)
if mode == "kraft":
    container.with_kraft()
with container:
    print(f"bootstrap={container.get_bootstrap_server()}", flush=True)
    sys.stdin.read()
