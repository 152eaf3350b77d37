"""Creates a topic, lists topics or describes a group: python admin.py create TOPIC PARTITIONS | topics | group GROUP"""

import sys

import naru
from naru.admin.v1.topic_pb2 import CreateTopicRequest
from naru.admin.v1.topic_pb2_grpc import TopicServiceStub
from naru.v1.group_pb2 import GetGroupOffsetsRequest, GetGroupRequest
from naru.v1.group_pb2_grpc import GroupServiceStub
from naru.v1.metadata_pb2 import ListTopicsRequest
from naru.v1.metadata_pb2_grpc import MetadataServiceStub

with naru.Client() as client, client.channel() as channel:
    match sys.argv[1:]:
        case ["create", name, partitions]:
            request = CreateTopicRequest(name=name, partitions=int(partitions))
            created = TopicServiceStub(channel).CreateTopic(request)
            print(
                f"{name}: {created.partitions} partitions, each on {created.replication_factor} brokers"
            )
        case ["topics"]:
            for topic in MetadataServiceStub(channel).ListTopics(ListTopicsRequest()).topics:
                print(f"{topic.name}: {len(topic.partitions)} partitions")
        case ["group", group]:
            groups = GroupServiceStub(channel)
            response = groups.GetGroup(GetGroupRequest(group=group))
            print(f"{group}: {response.state}, {len(response.members)} members")
            for entry in groups.GetGroupOffsets(GetGroupOffsetsRequest(group=group)).offsets:
                print(f"{entry.topic}/{entry.partition}@{entry.offset}  {entry.lag} behind")
        case _:
            sys.exit(__doc__)
