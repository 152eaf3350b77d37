/** Mutations of the comparison of the brokers' clocks. */
import type { Mutation } from './mutation.ts'

const checked = 'packages/core/metadata/src/brokers/checked-clock.ts'
const votes = 'packages/core/metadata/src/brokers/clock-votes.ts'
const detectedBy = 'packages/core/metadata/src/brokers/checked-clock.test.ts'

export const clockMutations: readonly Mutation[] = [
  {
    rule: 'clocks: only a confirmed clock deletes by age',
    file: checked,
    from: 'return isConfirmed ? Math.min(ownMs, referenceMs) : Number.NEGATIVE_INFINITY',
    to: 'return ownMs',
  },
  {
    rule: 'clocks: a wrong clock dates no record',
    file: checked,
    from: 'return mayCorrect ? referenceMs : undefined',
    to: 'return ownMs',
  },
  {
    rule: "clocks: a timestamp may be valid by the majority's time",
    file: checked,
    from: 'const otherMs = clocksAgree(ownMs, referenceMs) ? ownMs : referenceMs',
    to: 'const otherMs = ownMs',
  },
  {
    rule: "clocks: a broker votes with its own clock, not with the majority's",
    file: 'packages/server/consensus/src/broker-membership.ts',
    from: '(clusterTime?.own ?? clock).now()',
    to: 'clock.now()',
  },
  {
    rule: 'clocks: silent brokers count towards the size of a majority',
    file: votes,
    from: 'const brokerCount = readings.length + silentCount',
    to: 'const brokerCount = readings.length',
    detectedBy,
  },
  {
    rule: 'clocks: half of the brokers are no majority',
    file: votes,
    from: 'outliers.length) > brokerCount',
    to: 'outliers.length) >= brokerCount',
    detectedBy,
  },
  {
    rule: 'clocks: a new controller waits for the unfenced brokers',
    file: votes,
    from: 'isWaiting ? [] : readings',
    to: 'readings',
    detectedBy,
  },
  {
    rule: 'clocks: ages count by the earlier of the two times',
    file: checked,
    from: 'isConfirmed ? Math.min(ownMs, referenceMs) :',
    to: 'isConfirmed ? ownMs :',
    detectedBy,
  },
  {
    rule: 'clocks: a disagreement must settle',
    file: checked,
    from: 'this.isSettled = nowMs - (this.#sinceMs ?? nowMs) >= clockSettleMs',
    to: 'this.isSettled = isTrue',
    detectedBy,
  },
  {
    rule: 'clocks: a late response tells no time',
    file: checked,
    from: 'if (nowMs - sentMs > maxRoundTripMs) return',
    to: 'if (false) return',
    detectedBy,
  },
  {
    rule: 'clocks: without a reference, records get the latest time',
    file: checked,
    from: 'return clocksAgree(ownMs, latestMs) ? ownMs : latestMs',
    to: 'return ownMs',
    detectedBy,
  },
]
