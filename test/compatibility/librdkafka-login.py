"""Writes one record with each of the configurations in the JSON argument."""
import json
import sys
import time

from confluent_kafka import Producer

for config in json.loads(sys.argv[1]):
    token = config.pop("token", None)
    if token is not None:
        config["oauth_cb"] = lambda _, token=token: (token, time.time() + 600)
    errors = []
    producer = Producer(config)
    producer.produce("librdkafka", b"value", on_delivery=lambda error, _: errors.append(error))
    producer.flush(30)
    print("ok" if errors == [None] else errors)
