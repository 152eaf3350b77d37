// The table of situations for programs that use generated stubs.
import { status } from '@grpc/grpc-js'
import type { Gap, GapKind } from '@naru/client'
import { GrpcMember } from '../support/grpc-member.ts'
import { GrpcStub, type Message, type StubStream } from '../support/grpc-stub.ts'
import type { ReaderKind } from './reader.ts'
import { describeReaders } from './situations.ts'

function gapOf({ topic, partition, kind, offset, nextOffset }: Message): Gap {
  return {
    topic: String(topic),
    partition: Number(partition),
    kind: String(kind).replace('GAP_KIND_', '').toLowerCase() as GapKind,
    offset: BigInt(String(offset)),
    nextOffset: BigInt(String(nextOffset)),
  }
}

function idsIn(stream: StubStream): string[] {
  const records = stream.all('batch').flatMap(({ records }) => records as Message[])
  return records.map(({ value }) => JSON.parse(String(value)).id)
}

const consume: ReaderKind = {
  name: 'Consume',
  start: 'earliest',
  atGap: 'continues',
  missingTopic: 'rejects',
  hasPatterns: false,
  async open({ grpc }, { name, topic }) {
    await using resources = new AsyncDisposableStack()
    const member = resources.use(new GrpcMember(grpc, { group: name, topics: [topic] }))
    const { stream } = member
    await stream.waitFor('assigned')
    resources.defer(() => member.leave())
    return Object.assign(resources.move(), {
      ids: () => idsIn(stream),
      gaps: () => stream.all('gap').map(gapOf),
    })
  },
}

const cursors = new Map<string, string>()

const tail: ReaderKind = {
  name: 'Tail',
  start: 'latest',
  atGap: 'stops',
  missingTopic: 'rejects',
  hasPatterns: false,
  async open({ grpc }, { name, topic }) {
    await using resources = new AsyncDisposableStack()
    const stub = resources.use(new GrpcStub(grpc, 'ConsumerService'))
    const streams: StubStream[] = []
    const gaps: Gap[] = []
    const resume = (): StubStream => {
      const stream = stub.serverStream('Tail', { topic, cursor: cursors.get(name) })
      streams.push(stream)
      stream.call.on('data', ({ cursor }) => cursors.set(name, cursor))
      void stream.ended.then(({ code, gap }) => {
        if (gap !== undefined) gaps.push(gapOf(gap))
        if (code === status.UNAVAILABLE) resume()
      })
      return stream
    }
    resources.defer(() => streams.at(-1)?.call.cancel())
    await resume().waitFor('cursor')
    return Object.assign(resources.move(), { ids: () => streams.flatMap(idsIn), gaps: () => gaps })
  },
}

describeReaders([consume, tail])
