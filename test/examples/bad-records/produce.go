// Produces the records on stdin without waiting, and prints the result of each.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"naru.dev/naru"
)

func main() {
	var inputs []struct {
		Topic, Key, Value string
		Partition         *naru.ToPartition
		TimeMs            int64
	}
	check(json.NewDecoder(os.Stdin).Decode(&inputs))
	client, err := naru.NewClient(naru.Config{})
	check(err)
	results := make([]string, len(inputs))
	for i, input := range inputs {
		r := naru.Record{Topic: input.Topic, Value: []byte(input.Value), Time: time.UnixMilli(input.TimeMs)}
		if input.Key != "" {
			r.Key = []byte(input.Key)
		}
		var opts []naru.ProduceOption
		if input.Partition != nil {
			opts = append(opts, *input.Partition)
		}
		check(client.ProduceAsync(context.Background(), r, func(m naru.Metadata, err error) {
			switch {
			case err == nil:
				results[i] = fmt.Sprintf("%d@%d", m.Partition, m.Offset)
			case errors.Is(err, naru.ErrOutcomeUnknown):
				results[i] = "unknown " + err.Error()
			default:
				results[i] = "failed " + err.Error()
			}
		}, opts...))
	}
	check(client.Close())
	fmt.Println(strings.Join(results, "\n"))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
