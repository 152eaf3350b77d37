import type { StoreRecord } from '@naru/service-kit'
import { describe, expect, it } from 'vitest'
import { ConfigState, configRecords } from './config-state.ts'

function replay(records: readonly StoreRecord[]): ConfigState {
  const state = new ConfigState()
  for (const [offset, record] of records.entries()) state.apply(record, offset)
  return state
}

describe('config state', () => {
  it("reads Kafka Connect's records", () => {
    const records = Object.entries({
      'session-key': '{"key":"AA==","algorithm":"HmacSHA256","creation-timestamp":1}',
      'connector-my-sink': '{"properties":{"name":"my-sink"}}',
      'task-my-sink-0': '{"properties":{"task.class":"Task"}}',
      'commit-my-sink': '{"tasks":1}',
      'target-state-my-sink': '{"state":"PAUSED","state.v2":"STOPPED"}',
    })
    expect(replay(records.map(([key, value]) => ({ key, value }))).connectors).toEqual([
      {
        name: 'my-sink',
        config: { name: 'my-sink' },
        targetState: 'STOPPED',
        taskCount: 1,
        version: 3,
      },
    ])
  })

  it('needs a fencing round whenever a generation, or the one before it, has several tasks', () => {
    const { connector, commit, fencing, deletion } = configRecords
    const needsFencing = (...records: StoreRecord[]) => {
      const state = replay([connector('a', {}), ...records])
      return state.needsFencing(state.get('a')!)
    }
    const fenced = [commit('a', 3), fencing('a', 3)]
    expect(needsFencing(commit('a', 1))).toBe(false)
    expect(needsFencing(commit('a', 3))).toBe(true)
    expect(needsFencing(...fenced)).toBe(false)
    expect(needsFencing(...fenced, commit('a', 1))).toBe(true)
    expect(needsFencing(...fenced, ...deletion('a'), connector('a', {}), commit('a', 1))).toBe(true)
    expect(needsFencing(...fenced, commit('a', 1), fencing('a', 1), commit('a', 1))).toBe(false)
  })
})
