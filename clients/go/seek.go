package naru

import (
	"slices"

	"naru.dev/naru/narupb"
)

// A seek is sent as a Seek and a Commit frame. The broker responds to the first with Assigned, and
// to the second with Committed. AutoCommitted cannot confirm a seek: it may be that of an earlier
// commit, which was still running at the old position.
type seek struct {
	key         topicPartition
	to          *narupb.Position
	commit      int  // the number of its Commit frame in the current stream; 0 if it is not sent
	hasMoved    bool // whether the Assigned frame has arrived
	isAbandoned bool
	isDone      bool
}

func (m *member) startSeek(s *seek) {
	m.seek = s
	m.outstanding = slices.DeleteFunc(m.outstanding, func(o span) bool { return o.key == s.key })
	m.sendSeek()
	m.release()
}

// sendSeek sends the pending seek, if its partition is assigned.
func (m *member) sendSeek() {
	s := m.seek
	if s == nil || s.commit > 0 || !m.owned[s.key] {
		return
	}
	m.drop(s.key)
	partition := &narupb.TopicPartition{Topic: s.key.topic, Partition: s.key.partition}
	m.send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Seek{
		Seek: &narupb.Seek{Partition: partition, To: s.to},
	}})
	m.sendCommit()
	s.commit = m.commitsSent
}

// resetSeek prepares the pending seek for being sent again.
func (m *member) resetSeek() {
	if s := m.seek; s != nil {
		s.commit, s.hasMoved = 0, false
		if s.isAbandoned {
			m.seek = nil
		}
	}
}

// abandonSeek keeps a seek only if the broker's response is on its way.
func (m *member) abandonSeek(s *seek) {
	s.isAbandoned = true
	if m.seek == s && s.commit == 0 {
		m.seek = nil
	}
}

// isSeeking reports whether a seek in the partition is sent, but not confirmed.
func (m *member) isSeeking(key topicPartition) bool {
	return m.seek != nil && m.seek.key == key && m.seek.commit > 0
}

// isLeavingPosition reports whether the partition's frames are still those from before a seek.
func (m *member) isLeavingPosition(key topicPartition) bool {
	return m.isSeeking(key) && !m.seek.hasMoved
}
