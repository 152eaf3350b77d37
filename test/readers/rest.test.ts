// The table of situations for the REST proxy.
import type { Gap } from '@naru/client'
import { expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { startProxy } from '../support/rest-client.ts'
import type { ReaderKind } from './reader.ts'
import { describeReaders } from './situations.ts'

type JsonGap = Omit<Gap, 'offset' | 'nextOffset'> & { offset: number; next_offset: number }

function gapOf({ offset, next_offset, ...rest }: JsonGap): Gap {
  return { ...rest, offset: BigInt(offset), nextOffset: BigInt(next_offset) }
}

function idsIn(json: string): string[] {
  return JSON.parse(json).map(({ value }: { value: string }) => JSON.parse(value).id)
}

const instance: ReaderKind = {
  name: 'a consumer instance',
  start: 'latest',
  atGap: 'continues',
  missingTopic: 'waits',
  hasPatterns: true,
  async open({ bootstrap, client }, { name, topic, pattern }) {
    await using resources = new AsyncDisposableStack()
    const proxy = resources.use(await startProxy(bootstrap))
    const consumer = await proxy.consumer(name, { format: 'string', 'auto.offset.reset': null })
    await consumer.call(
      'POST /subscription',
      pattern ? { topic_pattern: `.*(${pattern}).*` } : { topics: [topic] },
    )
    await eventually('the subscription', async () =>
      (await client.admin.findTopic(topic))
        ? (await consumer.call('GET /assignments')).body.partitions[0]
        : (await client.admin.groups.describe(name).catch(() => undefined))?.members[0],
    )
    const ids: string[] = []
    const gaps: Gap[] = []
    let isRunning = true
    const poll = async () => {
      while (isRunning) {
        const response = await fetch(`${consumer.url}/records?timeout=500`)
        const text = await response.text()
        if (!response.ok) continue
        gaps.push(...JSON.parse(response.headers.get('naru-gaps') ?? '[]').map(gapOf))
        ids.push(...idsIn(text))
      }
    }
    const polling = poll()
    resources.defer(async () => {
      isRunning = false
      await polling
      await consumer.call('DELETE /subscription')
    })
    return Object.assign(resources.move(), { ids: () => ids, gaps: () => gaps })
  },
}

const lastEventIds = new Map<string, string>()

const eventStream: ReaderKind = {
  name: 'an event stream',
  start: 'latest',
  atGap: 'stops',
  missingTopic: 'rejects',
  hasPatterns: false,
  async open({ bootstrap }, { name, topic }) {
    await using resources = new AsyncDisposableStack()
    const proxy = resources.use(await startProxy(bootstrap))
    const stopping = new AbortController()
    const response = await fetch(`${proxy.url}/topics/${topic}/events?format=string`, {
      headers: { 'last-event-id': lastEventIds.get(name) ?? '' },
      signal: stopping.signal,
    })
    let text = response.ok ? '' : await response.text()
    expect([200, 416], text).toContain(response.status)
    const read = async () => {
      for await (const chunk of response.body ?? []) text += Buffer.from(chunk)
    }
    if (response.ok) read().catch(() => {})
    await eventually('the first event', () => text || undefined)
    const all = (pattern: RegExp): string[] => text.match(pattern) ?? []
    resources.defer(() => {
      stopping.abort()
      for (const id of all(/(?<=^id: ).*/gm)) lastEventIds.set(name, id)
    })
    return Object.assign(resources.move(), {
      ids: () => all(/(?<=^id: .*\ndata: ).*\n/gm).flatMap(idsIn),
      gaps: () => all(/(?<="gap":)\{.*?\}/g).map((json) => gapOf(JSON.parse(json))),
    })
  },
}

describeReaders([instance, eventStream])
