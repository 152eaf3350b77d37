import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { emptyImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import {
  type Deletion,
  DeletionConfirmations,
  type DeletionConfirmationsOptions,
} from './deletion-confirmations.ts'

const nodeId = 2
const timedOut = kafkaErrors.REQUEST_TIMED_OUT.withMessage('no controller')

let clock: SimulatedClock
let confirmations: DeletionConfirmations
let image: ReturnType<typeof emptyImage>
/** Requests sent to the controller, with their times. */
let requests: { readonly atMs: number; readonly topics: readonly string[] }[]
let isControllerUp: boolean
let isResponseDelivered: boolean

beforeEach(() => {
  clock = new SimulatedClock()
  image = emptyImage()
  requests = []
  isControllerUp = true
  isResponseDelivered = true
  const submit = async ({ deletions }: { deletions: readonly Deletion[] }) => {
    requests.push({ atMs: clock.monotonic(), topics: deletions.map(({ topicId }) => topicId) })
    if (isControllerUp) for (const { topicId } of deletions) image.deletedTopics.delete(topicId)
    return isControllerUp && isResponseDelivered ? {} : timedOut
  }
  const metadata = { image, submit } as unknown as DeletionConfirmationsOptions['metadata']
  confirmations = new DeletionConfirmations({ nodeId, metadata, clock, logger: silentLogger })
})

/** Marks topics as deleted in the metadata and returns their local deletions. */
function deleteTopics(...topicIds: readonly string[]): Deletion[] {
  for (const topicId of topicIds) {
    image.deletedTopics.set(topicId, { topicId, name: topicId, pendingBrokers: [nodeId] })
  }
  return topicIds.map((topicId) => ({ topicId, partition: -1 }))
}

const topics = () => requests.map((request) => request.topics)

it('sends an acknowledged confirmation only once', async () => {
  confirmations.add(deleteTopics('a'))
  await clock.drive(clock.sleep(300_000))
  expect(topics()).toEqual([['a']])
})

it('retries with exponential backoff and includes newer deletions', async () => {
  isControllerUp = false
  confirmations.add(deleteTopics('a'))
  await clock.drive(clock.sleep(200))
  confirmations.add(deleteTopics('b'))
  await clock.drive(clock.sleep(300_000))
  const backoffs = requests.slice(1).map(({ atMs }, index) => atMs - (requests[index]?.atMs ?? 0))
  expect(backoffs.slice(0, 6)).toEqual([1_000, 2_000, 4_000, 8_000, 16_000, 30_000])
  expect(Math.max(...backoffs)).toBe(30_000)
  expect(topics().slice(0, 2)).toEqual([['a'], ['a', 'b']])
  isControllerUp = true
  await clock.drive(clock.sleep(30_000))
  expect([...image.deletedTopics.keys()]).toEqual([])
  const count = requests.length
  await clock.drive(clock.sleep(300_000))
  expect(requests).toHaveLength(count)
  // A success resets the backoff.
  isControllerUp = false
  confirmations.add(deleteTopics('c'))
  await clock.drive(clock.sleep(1_500))
  expect(topics().slice(count)).toEqual([['c'], ['c']])
})

it('does not resend a confirmation that was applied but whose response was lost', async () => {
  isResponseDelivered = false
  confirmations.add(deleteTopics('a'))
  await clock.drive(clock.sleep(300_000))
  expect(topics()).toEqual([['a']])
})

it('splits many deletions into sequential requests', async () => {
  const names = Array.from({ length: 4_500 }, (_, index) => `t${index}`)
  confirmations.add(deleteTopics(...names))
  await clock.drive(clock.sleep(1_000))
  expect(topics().map(({ length }) => length)).toEqual([2_000, 2_000, 500])
  expect(topics().flat()).toEqual(names)
})

it('sends nothing after stop()', async () => {
  isControllerUp = false
  confirmations.add(deleteTopics('a'))
  await clock.drive(clock.sleep(500))
  confirmations.stop()
  confirmations.add(deleteTopics('b'))
  await clock.drive(clock.sleep(300_000))
  expect(topics()).toEqual([['a']])
})
