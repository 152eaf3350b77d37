// Creates a topic, lists topics or describes a group: go run ./admin create TOPIC PARTITIONS | topics | group GROUP
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"google.golang.org/grpc"

	"naru.dev/naru"
	"naru.dev/naru/adminpb"
	"naru.dev/naru/narupb"
)

func main() {
	client, err := naru.NewClient(naru.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	connection, err := client.Dial()
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	switch args := os.Args[1:]; {
	case len(args) == 3 && args[0] == "create":
		err = create(connection, args[1], args[2])
	case len(args) == 1 && args[0] == "topics":
		err = topics(connection)
	case len(args) == 2 && args[0] == "group":
		err = group(connection, args[1])
	default:
		log.Fatal("usage: admin create TOPIC PARTITIONS | topics | group GROUP")
	}
	if err != nil {
		log.Fatal(err)
	}
}

func create(connection *grpc.ClientConn, topic, partitions string) error {
	count, err := strconv.ParseInt(partitions, 10, 32)
	if err != nil {
		return err
	}
	request := &adminpb.CreateTopicRequest{Name: topic, Partitions: int32(count)}
	created, err := adminpb.NewTopicServiceClient(connection).CreateTopic(context.Background(), request)
	if err != nil {
		return err
	}
	fmt.Printf("%s: %d partitions, each on %d brokers\n", topic, created.Partitions, created.ReplicationFactor)
	return nil
}

func topics(connection *grpc.ClientConn) error {
	response, err := narupb.NewMetadataServiceClient(connection).ListTopics(context.Background(), &narupb.ListTopicsRequest{})
	for _, topic := range response.GetTopics() {
		fmt.Printf("%s: %d partitions\n", topic.Name, len(topic.Partitions))
	}
	return err
}

func group(connection *grpc.ClientConn, id string) error {
	groups := narupb.NewGroupServiceClient(connection)
	response, err := groups.GetGroup(context.Background(), &narupb.GetGroupRequest{Group: id})
	if err != nil {
		return err
	}
	fmt.Printf("%s: %s, %d members\n", id, response.State, len(response.Members))
	offsets, err := groups.GetGroupOffsets(context.Background(), &narupb.GetGroupOffsetsRequest{Group: id})
	for _, entry := range offsets.GetOffsets() {
		fmt.Printf("%s/%d@%d  %d behind\n", entry.Topic, entry.Partition, entry.GetOffset(), entry.GetLag())
	}
	return err
}
