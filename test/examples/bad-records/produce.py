"""Produces the records on stdin without waiting, and prints the result of each."""

import json
import sys
from datetime import UTC, datetime

import naru

with naru.Client() as client:
    futures = [
        client.produce(
            r["topic"],
            r["value"],
            key=r.get("key"),
            partition=r.get("partition"),
            # A datetime ends with the year 9999.
            timestamp=datetime.fromtimestamp(min(r["timeMs"] / 1000, 2e11), UTC),
        )
        for r in json.load(sys.stdin)
    ]
    for future in futures:
        try:
            print(f"{future.result().partition}@{future.result().offset}")
        except naru.ProduceError as error:
            print("unknown" if error.outcome_unknown else "failed", error)
