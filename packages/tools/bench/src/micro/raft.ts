import { TestReplica } from '@naru/raft/testing'
import type { Microbenchmark } from './microbenchmark.ts'

/** A metadata entry from proposal to commit, on the leader of a three-voter quorum. */
export function raftBenchmarks(): Microbenchmark[] {
  const leader = new TestReplica()
  leader.becomeStableLeader()
  const { raft, nowMs } = leader
  const [follower = ''] = leader.others()
  const entry = { kind: 'data', payload: Buffer.alloc(100, 'naru') } as const
  const recovery = { isRecovering: false, recoveryEpoch: 0 }
  return [
    {
      name: 'raft: commit an entry',
      run(entries) {
        for (let count = 0; count < entries; count++) {
          const proposed = raft.propose([entry])
          if (typeof proposed === 'string') throw new Error(proposed)
          raft.takeReady()
          raft.persisted(nowMs)
          leader.receive(follower, { type: 'appendReply', matchIndex: proposed.index, ...recovery })
          const { committed } = raft.takeReady()
          if (committed.length !== 1)
            throw new Error(`Expected 1 committed entry, got ${committed.length}`)
        }
      },
      settle() {
        const { commitIndex: index } = raft.log
        raft.snapshotTaken({ index, term: raft.term, voters: raft.voters })
      },
    },
  ]
}
