package naru

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

// The outcomes that jobs share, so that they can share a frame too.
var (
	accepted = &narupb.Acknowledge{Type: narupb.AcknowledgeType_ACKNOWLEDGE_TYPE_ACCEPT}
	// With a time, a release costs no attempt.
	givenBack = &narupb.Acknowledge{
		Type: narupb.AcknowledgeType_ACKNOWLEDGE_TYPE_RELEASE, RetryAtMs: proto.Int64(0),
	}
)

// A job is one run of the handler, from its delivery until its outcome is confirmed.
type job struct {
	delivery     *narupb.Delivery
	ids          []int64   // the deliveries of the current stream that wait for the outcome
	prefetchedAt time.Time // zero if the worker had asked for it to fill a free handler
	startedAt    time.Time // zero until the handler starts
	interrupt    context.CancelFunc
	outcome      *narupb.Acknowledge
	timesSent    int
	sentAt       time.Time // of the last acknowledgement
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
	start      *narupb.ReceiveStart
	prefetch   prefetch
	unfinished map[jobPosition]*job
	resuming   []*job // what the next or current stream is asked to resume, until it has started
	isStopping bool
	jobSession
}

// A jobSession is the state that ends with a stream.
type jobSession struct {
	send                  func(*narupb.ReceiveRequest) error
	byID                  map[int64]*job
	waiting               []*job // for a free handler
	finished              []*job // whose outcomes are to be sent
	held                  int    // the deliveries without an outcome
	credit                int32  // the window that the broker was last asked for
	isDraining, isDrained bool
}

func newJobs(start *narupb.ReceiveStart) jobs {
	return jobs{
		start: start, unfinished: map[jobPosition]*job{},
		prefetch: prefetch{concurrency: int(start.CreditRecords)},
	}
}

func (js *jobs) isOverdue(j *job) bool {
	timeout := cmp.Or(js.start.ProcessingTimeout.AsDuration(), defaultProcessingTimeout)
	return j.outcome == nil && !j.startedAt.IsZero() && time.Since(j.startedAt) >= timeout
}

// isConfirmed reports whether no job that has started waits for a stream or a confirmation.
func (js *jobs) isConfirmed() bool {
	for _, j := range js.byID {
		if !j.startedAt.IsZero() {
			return false
		}
	}
	return len(js.resuming) == 0
}

// attach starts a stream. It resumes no overdue job, which would restart that job's timeout.
func (js *jobs) attach(send func(*narupb.ReceiveRequest) error) {
	start := proto.Clone(js.start).(*narupb.ReceiveStart)
	js.jobSession = jobSession{send: send, byID: map[int64]*job{}, credit: start.CreditRecords}
	js.prefetch.roundTrip = mean{}
	var resuming []*job
	for _, j := range js.resuming {
		if js.isOverdue(j) {
			j.interrupt()
		} else {
			resuming = append(resuming, j)
			start.ResumedRecordIds = append(start.ResumedRecordIds, j.delivery.RecordId)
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
		if j.startedAt.IsZero() {
			js.remove(j)
		} else if !slices.Contains(js.resuming, j) {
			js.resuming = append(js.resuming, j)
		}
	}
	js.jobSession = jobSession{}
}

// apply returns the failures after which a record may be delivered again.
func (js *jobs) apply(frame *narupb.ReceiveResponse) (failures []*narupb.AcknowledgeFailure) {
	if started := frame.GetStarted(); started != nil {
		for i := range min(len(js.resuming), int(started.ResumedCount)) {
			js.bind(js.resuming[i], int64(i+1))
		}
		js.resuming = nil
	}
	js.isDrained = js.isDrained || frame.GetDrained() != nil
	for i, id := range frame.GetAcknowledged().GetConfirmedIds() {
		if j := js.byID[id]; i == 0 && j != nil && !j.sentAt.IsZero() {
			js.prefetch.roundTrip.add(time.Since(j.sentAt), roundTripSamples)
		}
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
		if j == nil || j.delivery.RecordId != d.RecordId || js.isOverdue(j) {
			j = &job{delivery: d}
			if js.held >= js.prefetch.concurrency {
				j.prefetchedAt = time.Now()
			}
			js.unfinished[positionOf(d)], js.waiting = j, append(js.waiting, j)
		}
		js.bind(j, d.Id)
	}
	return failures
}

func (js *jobs) finish(j *job, outcome *narupb.Acknowledge) {
	js.prefetch.jobTime.add(time.Since(j.startedAt), jobSamples)
	js.setOutcome(j, outcome)
}

func (js *jobs) setOutcome(j *job, outcome *narupb.Acknowledge) {
	j.outcome = outcome
	js.remove(j)
	if len(j.ids) > 0 {
		js.held, js.finished = js.held-len(j.ids), append(js.finished, j)
	}
}

func (js *jobs) remove(j *job) {
	if position := positionOf(j.delivery); js.unfinished[position] == j {
		delete(js.unfinished, position)
	}
}

func (js *jobs) bind(j *job, id int64) {
	js.byID[id], j.ids = j, append(j.ids, id)
	if j.outcome == nil {
		js.held++
	} else {
		js.finished = append(js.finished, j)
	}
}

// flush sends the frames that are due, and returns the time after which more may be.
func (js *jobs) flush() time.Duration {
	// A drain must not overtake the resumption, for which the member has to join.
	if js.isStopping && !js.isDraining && len(js.resuming) == 0 {
		js.isDraining = true
		js.send(&narupb.ReceiveRequest{Frame: &narupb.ReceiveRequest_Drain{}})
	}
	wait := js.giveBack()
	for len(js.finished) > 0 {
		js.acknowledge()
	}
	return wait
}

// giveBack releases the waiting jobs if the worker stops, or if one has waited for too long.
func (js *jobs) giveBack() (wait time.Duration) {
	isSurplus := func(j *job) bool { return js.isDraining || !j.prefetchedAt.IsZero() }
	oldest := slices.IndexFunc(js.waiting, isSurplus)
	if oldest < 0 {
		return idleInterval
	}
	if !js.isDraining {
		if wait = js.prefetch.patience() - time.Since(js.waiting[oldest].prefetchedAt); wait > 0 {
			return wait
		}
	}
	js.prefetch.jobTime = mean{}
	js.waiting = slices.DeleteFunc(js.waiting, func(j *job) bool {
		if isSurplus(j) {
			js.setOutcome(j, givenBack)
		}
		return isSurplus(j)
	})
	return idleInterval
}

// acknowledge sends one frame, for the first finished jobs that have the same outcome.
func (js *jobs) acknowledge() {
	outcome, now := js.finished[0].outcome, time.Now()
	ack := &narupb.Acknowledge{Type: outcome.Type, Error: outcome.Error, RetryAtMs: outcome.RetryAtMs}
	for len(js.finished) > 0 && js.finished[0].outcome == outcome {
		j := js.finished[0]
		js.finished[0], js.finished = nil, js.finished[1:]
		ack.DeliveryIds, j.ids = append(ack.DeliveryIds, j.ids...), nil
		j.timesSent, j.sentAt = j.timesSent+1, now
	}
	if credit := js.prefetch.credit(); credit != js.credit {
		ack.CreditRecords, js.credit = credit, credit
	}
	js.send(&narupb.ReceiveRequest{Frame: &narupb.ReceiveRequest_Acknowledge{Acknowledge: ack}})
	// A release is not repeated on the next stream, where it could fail a later attempt.
	if ack.Type == narupb.AcknowledgeType_ACKNOWLEDGE_TYPE_RELEASE {
		for _, id := range ack.DeliveryIds {
			delete(js.byID, id)
		}
	}
}
