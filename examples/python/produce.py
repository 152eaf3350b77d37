"""Produces each line of stdin as a record: python produce.py TOPIC"""

import sys

import naru

[topic] = sys.argv[1:]

with naru.Client() as client:
    for line in sys.stdin:
        written = client.produce(topic, line.rstrip("\n")).result()
        print(f"{topic}/{written.partition}@{written.offset}", flush=True)
