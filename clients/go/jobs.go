package naru

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

// A job is one run of the handler, from its delivery until its outcome is confirmed.
type job struct {
	delivery  *narupb.Delivery
	ids       []int64   // the deliveries of the current stream that wait for the outcome
	deadline  time.Time // when the handler is overdue; zero until it starts
	interrupt context.CancelFunc
	outcome   *narupb.Acknowledge
	timesSent int
}

func (j *job) overdue() bool {
	return j.outcome == nil && !j.deadline.IsZero() && !time.Now().Before(j.deadline)
}

func (j *job) hasRecordOf(other *narupb.Delivery) bool {
	if own := j.delivery.RecordId; own != "" && other.RecordId != "" {
		return own == other.RecordId
	}
	// Older brokers send no id.
	return proto.Equal(j.delivery.Record, other.Record)
}

type jobPosition struct {
	topicPartition
	offset int64
}

func positionOf(d *narupb.Delivery) jobPosition {
	return jobPosition{topicPartition{d.Topic, d.Partition}, d.Record.GetOffset()}
}

// jobs are the jobs of a queue worker, which outlive its streams.
type jobs struct {
	unfinished map[jobPosition]*job
	resuming   []*job // what the next or current stream is asked to resume, until it has started

	// The state of the current stream.
	send    func(*narupb.ReceiveRequest) error
	byID    map[int64]*job
	waiting []*job // for a free handler
}

// attach starts a stream. It resumes no overdue job, which would restart that job's timeout.
func (js *jobs) attach(send func(*narupb.ReceiveRequest) error, start *narupb.ReceiveStart) {
	js.send, js.byID, start = send, map[int64]*job{}, proto.CloneOf(start)
	var resuming []*job
	for _, j := range js.resuming {
		if j.overdue() {
			j.interrupt()
		} else if id := j.delivery.RecordId; id != "" {
			resuming, start.ResumedRecordIds = append(resuming, j), append(start.ResumedRecordIds, id)
		}
	}
	js.resuming = resuming
	send(&narupb.ReceiveRequest{Frame: &narupb.ReceiveRequest_Start{Start: start}})
}

// detach ends a stream. The jobs that have not started are dropped, and delivered again.
func (js *jobs) detach() {
	for _, id := range slices.Sorted(maps.Keys(js.byID)) {
		j := js.byID[id]
		j.ids = nil
		if j.deadline.IsZero() {
			js.remove(j)
		} else if !slices.Contains(js.resuming, j) {
			js.resuming = append(js.resuming, j)
		}
	}
	js.send, js.byID, js.waiting = nil, nil, nil
}

// apply returns the failures after which a record may be delivered again.
func (js *jobs) apply(frame *narupb.ReceiveResponse) (failures []*narupb.AcknowledgeFailure) {
	if started := frame.GetStarted(); started != nil {
		for i := range min(len(js.resuming), int(started.ResumedCount)) {
			js.bind(js.resuming[i], int64(i+1))
		}
		js.resuming = nil
	}
	for _, id := range frame.GetAcknowledged().GetConfirmedIds() {
		delete(js.byID, id)
	}
	for _, failure := range frame.GetAcknowledged().GetFailures() {
		// A repeated acknowledgement also fails if the first has succeeded.
		if j := js.byID[failure.DeliveryId]; j == nil || j.timesSent == 1 {
			failures = append(failures, failure)
		}
		delete(js.byID, failure.DeliveryId)
	}
	for _, d := range frame.GetBatch().GetDeliveries() {
		// If the lock of a running job was lost, its outcome holds for this delivery too.
		j := js.unfinished[positionOf(d)]
		if j == nil || !j.hasRecordOf(d) || j.overdue() {
			j = &job{delivery: d}
			js.unfinished[positionOf(d)], js.waiting = j, append(js.waiting, j)
		}
		js.bind(j, d.Id)
	}
	return failures
}

func (js *jobs) finish(j *job, outcome *narupb.Acknowledge) {
	j.outcome = outcome
	js.remove(j)
	js.acknowledge(j)
}

func (js *jobs) remove(j *job) {
	if position := positionOf(j.delivery); js.unfinished[position] == j {
		delete(js.unfinished, position)
	}
}

func (js *jobs) bind(j *job, id int64) {
	js.byID[id], j.ids = j, append(j.ids, id)
	js.acknowledge(j)
}

func (js *jobs) acknowledge(j *job) {
	if j.outcome == nil || len(j.ids) == 0 {
		return
	}
	ack := &narupb.Acknowledge{Type: j.outcome.Type, Error: j.outcome.Error, DeliveryIds: j.ids}
	js.send(&narupb.ReceiveRequest{Frame: &narupb.ReceiveRequest_Acknowledge{Acknowledge: ack}})
	j.timesSent++
	// A release is not repeated on the next stream, where it could fail a later attempt.
	if ack.Type == narupb.AcknowledgeType_ACKNOWLEDGE_TYPE_RELEASE {
		for _, id := range j.ids {
			delete(js.byID, id)
		}
	}
	j.ids = nil
}
