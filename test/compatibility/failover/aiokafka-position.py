"""Prints `started`, and then the offset at which a group resumes partition 0 of a topic."""
import asyncio
import sys

from aiokafka import AIOKafkaConsumer, TopicPartition

bootstrap, topic, group = sys.argv[1:]


async def main():
    partition = TopicPartition(topic, 0)
    async with AIOKafkaConsumer(bootstrap_servers=bootstrap, group_id=group) as consumer:
        consumer.assign([partition])
        print("started", flush=True)
        print(await consumer.position(partition), flush=True)


asyncio.run(main())
