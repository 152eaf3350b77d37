"""An aiokafka application whose consumer has default settings. Any error of the consumer ends it.

Prints `sent N` for each acknowledged record, and `received N` for each consumed one. Stops sending
when it reads a line from stdin, and then prints `done`.
"""
import asyncio
import select
import sys
from itertools import count

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

bootstrap, topic, group = sys.argv[1:]


async def produce():
    async with AIOKafkaProducer(bootstrap_servers=bootstrap, acks="all") as producer:
        for number in count():
            if select.select([sys.stdin], [], [], 0)[0]:
                break
            try:
                await producer.send_and_wait(topic, str(number).encode())
                print("sent", number, flush=True)
            except KafkaError as error:
                # A partition may stay without a leader for longer than the producer retries.
                if not error.retriable:
                    raise
            await asyncio.sleep(0.05)
    print("done", flush=True)


async def consume(consumer):
    async for message in consumer:
        print("received", message.value.decode(), flush=True)


async def main():
    async with AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=group) as consumer:
        # A new group starts at the end of the log, so its position must precede the first record.
        for partition in consumer.assignment():
            await consumer.position(partition)
        await consumer.commit()
        await asyncio.gather(consume(consumer), produce())


asyncio.run(main())
