/**
 * Contract tests run against every MessageNetwork implementation, using `naru.internal.v1` frames.
 */

import type {
  Address,
  MessageNetwork,
  MessageServer,
  MessageStream,
  StreamClose,
  StreamService,
} from '@naru/base'
import { afterEach, expect, it } from 'vitest'

export interface NetworkUnderTest {
  readonly network: MessageNetwork
  /** Returns a new address to listen on. */
  address(): Address
  /** Returns an address with no listener. */
  unusedAddress(): Address
  /** Advances time until the condition holds; fails on timeout. */
  until(condition: () => boolean): Promise<void>
}

type Frame = { readonly [field: string]: unknown }

/** Records the events of a stream. */
class StreamRecorder {
  readonly stream: MessageStream
  readonly messages: Frame[] = []
  readonly closes: StreamClose[] = []
  drains = 0

  constructor(stream: MessageStream, onMessage: (message: Frame) => void = () => {}) {
    this.stream = stream
    stream.handle({
      message: (message) => {
        this.messages.push(message as Frame)
        onMessage(message as Frame)
      },
      drain: () => this.drains++,
      close: (reason) => this.closes.push(reason),
    })
  }
}

const call = (id: number, payload: Buffer = Buffer.alloc(0)) => ({
  calls: [{ id, operation: 'op', payload }],
})
const idsOf = (messages: readonly Frame[]) =>
  messages.flatMap((entry) => (entry['calls'] as { id: number }[]).map(({ id }) => id))
const range = (count: number) => Array.from({ length: count }, (_, id) => id)

export function messageNetworkContract(create: () => NetworkUnderTest): void {
  const servers: MessageServer[] = []
  afterEach(async () => {
    for (const server of servers.splice(0)) await server.close()
  })

  async function serve(
    fixture: NetworkUnderTest,
    onMessage?: (from: StreamRecorder, frame: Frame) => void,
  ) {
    const accepted: StreamRecorder[] = []
    const server = await fixture.network.listen(fixture.address(), (stream) => {
      const recorder: StreamRecorder = new StreamRecorder(stream, (frame) =>
        onMessage?.(recorder, frame),
      )
      accepted.push(recorder)
    })
    servers.push(server)
    return { server, accepted }
  }

  /** Returns both ends of a stream after one message exchange. */
  async function pair(service: StreamService = 'peer') {
    const fixture = create()
    const { server, accepted } = await serve(fixture)
    const opener = new StreamRecorder(fixture.network.open(server.address, service))
    const [request, response] =
      service === 'peer' ? [call(-1), call(-1)] : [{ cancelled: [-1] }, { rejected: [] }]
    opener.stream.send(request)
    await fixture.until(() => accepted[0]?.messages.length === 1)
    const acceptor = accepted[0]!
    acceptor.stream.send(response)
    await fixture.until(() => opener.messages.length === 1)
    opener.messages.length = 0
    acceptor.messages.length = 0
    return { ...fixture, server, opener, acceptor }
  }

  it('delivers exactly once and in order, in both directions concurrently', async () => {
    const { opener, acceptor, until } = await pair()
    for (const id of range(500)) {
      opener.stream.send(call(id, Buffer.from(`${id}`)))
      acceptor.stream.send(call(id))
    }
    await until(() => opener.messages.length >= 500 && acceptor.messages.length >= 500)
    expect(idsOf(opener.messages)).toEqual(range(500))
    expect(idsOf(acceptor.messages)).toEqual(range(500))
    expect([...opener.closes, ...acceptor.closes]).toEqual([])
  })

  it('delivers messages sent before the stream is established', async () => {
    const fixture = create()
    const { server, accepted } = await serve(fixture)
    const { stream } = new StreamRecorder(fixture.network.open(server.address, 'peer'))
    for (const id of range(10)) stream.send(call(id))
    await fixture.until(() => accepted[0]?.messages.length === 10)
    expect(idsOf(accepted[0]!.messages)).toEqual(range(10))
  })

  it('round-trips every peer field type in both directions', async () => {
    const { opener, acceptor, until } = await pair()
    const frame = {
      handshake: {
        clusterId: 'ünï',
        nodeId: -1,
        directoryId: '',
        incarnationId: 'x',
        isEmpty: true,
      },
      raft: [
        {
          from: '1/a',
          to: '2/b',
          term: '9223372036854775807',
          append: {
            prevIndex: '-1',
            prevTerm: '0',
            entries: [
              { index: '1', term: '1', data: Buffer.from([0, 1, 255]) },
              { index: '2', term: '1', data: Buffer.alloc(0) },
              { index: '3', term: '1', noop: {} },
              { index: '4', term: '1', voters: { keys: ['1/a', '2/b'] } },
            ],
            commitIndex: '9007199254740993',
          },
        },
        { from: '1/a', to: '2/b', term: '2', voteReply: { granted: false } },
      ],
      heartbeat: { brokerEpoch: '7', offlineDirectories: ['d'], peersDown: [3, 4] },
      results: [
        { id: 1, metadataIndex: '0', payload: Buffer.alloc(0) },
        { id: 2, metadataIndex: '5', failure: 'NOT_LEADER' },
      ],
      shutdown: {},
    }
    opener.stream.send(frame)
    acceptor.stream.send(frame)
    await until(() => opener.messages.length === 1 && acceptor.messages.length === 1)
    expect(opener.messages[0]).toMatchObject(frame)
    expect(acceptor.messages[0]).toMatchObject(frame)
    const [first] = (acceptor.messages[0]!['raft'] as { append: { entries: Frame[] } }[])!
    expect(Buffer.isBuffer(first!.append.entries[1]!['data'])).toBe(true)
    expect(first!.append.entries[2]).toEqual({ index: '3', term: '1', noop: {} })
  })

  it('round-trips every replication field type and concatenates record buffers', async () => {
    const { opener, acceptor, until } = await pair('replication')
    const handshake = {
      clusterId: 'ünï',
      nodeId: 1,
      expectedNodeId: 0,
      brokerEpoch: 9_007_199_254_740_993n,
      incarnationId: '',
    }
    const subscription = {
      id: 1,
      topicId: 't',
      partition: 2,
      leaderEpoch: 3,
      logEndOffset: 2n ** 63n - 1n,
      flushedOffset: 5n,
      lastEpoch: -1,
    }
    const header = { id: 1, logStartOffset: 0n, highWatermark: 7n }
    const records = [Buffer.from([0, 255]), Buffer.alloc(0), Buffer.from('x')]
    const credits = [{ id: 1, bytes: -1 }]
    opener.stream.send({ handshake, subscriptions: [subscription], cancelled: [-5, 6], credits })
    acceptor.stream.send({
      batches: [
        { ...header, records },
        { ...header, records: [] },
      ],
    })
    records[0]?.fill(9)
    await until(() => opener.messages.length === 1 && acceptor.messages.length === 1)
    expect(acceptor.messages[0]).toEqual({
      handshake,
      subscriptions: [subscription],
      acknowledgements: [],
      cancelled: [-5, 6],
      credits,
      supportsReceipts: false,
      receipts: [],
    })
    expect(opener.messages[0]).toEqual({
      handshake: undefined,
      accepted: [],
      diverging: [],
      rejected: [],
      batches: [
        { ...header, records: Buffer.from([0, 255, 120]), isFragment: false },
        { ...header, records: Buffer.alloc(0), isFragment: false },
      ],
      nextFrameBytes: 0,
      wantsReceipt: false,
    })
  })

  it('decodes absent messages as undefined, and absent scalars and lists as defaults', async () => {
    const { opener, acceptor, until } = await pair()
    opener.stream.send({ session: {}, raft: [{ appendReply: {} }] })
    await until(() => acceptor.messages.length === 1)
    const frame = acceptor.messages[0]!
    expect(frame).toEqual({
      handshake: undefined,
      raft: [
        {
          from: '',
          to: '',
          term: '0',
          toStamp: '0',
          appendReply: {
            matchIndex: '0',
            rejected: undefined,
            isRecovering: false,
            isRestored: false,
            recoveryEpoch: 0,
          },
        },
      ],
      heartbeat: undefined,
      session: {
        brokerEpoch: '0',
        isFenced: false,
        shouldShutDown: false,
        sequence: '0',
        isStale: false,
        unreachablePeers: [],
        warnings: [],
      },
      calls: [],
      results: [],
      shutdown: undefined,
      addresses: [],
    })
    // Unset oneof members are omitted.
    expect('vote' in (frame['raft'] as Frame[])[0]!).toBe(false)
    opener.stream.send({})
    await until(() => acceptor.messages.length === 2)
    expect(acceptor.messages[1]!['raft']).toEqual([])
  })

  it('delivers an 8 MiB message in both directions', async () => {
    const { opener, acceptor, until } = await pair()
    // The first message is the handshake, which must be small.
    opener.stream.send({})
    await until(() => acceptor.messages.length === 1)
    acceptor.messages.length = 0
    const payload = Buffer.alloc(8 << 20, 'naru')
    opener.stream.send(call(1, payload))
    acceptor.stream.send(call(2, payload))
    await until(() => opener.messages.length === 1 && acceptor.messages.length === 1)
    for (const { messages } of [opener, acceptor]) {
      const [received] = messages[0]!['calls'] as { payload: Buffer }[]
      expect(received!.payload.equals(payload)).toBe(true)
    }
  })

  it('signals backpressure and drain', async () => {
    const { opener, acceptor, until } = await pair()
    for (const [sender, receiver] of [
      [opener, acceptor],
      [acceptor, opener],
    ] as const) {
      let sent = 0
      // Buffering before backpressure is bounded.
      while (sender.stream.send(call(sent++, Buffer.alloc(256 << 10))))
        expect(sent).toBeLessThan(64)
      await until(() => sender.drains === 1)
      await until(() => receiver.messages.length === sent)
      sender.stream.send(call(sent))
      await until(() => receiver.messages.length === sent + 1)
      expect(idsOf(receiver.messages)).toEqual(range(sent + 1))
      expect(sender.drains).toBe(1)
    }
  })

  it.each(['opener', 'acceptor'] as const)(
    'delivers messages that the %s queued before end()',
    async (side) => {
      const streams = await pair()
      const [ending, other] =
        side === 'opener' ? [streams.opener, streams.acceptor] : [streams.acceptor, streams.opener]
      for (const id of range(50)) ending.stream.send(call(id, Buffer.alloc(64 << 10)))
      ending.stream.end()
      ending.stream.send(call(50))
      await streams.until(() => ending.closes.length > 0 && other.closes.length > 0)
      expect(idsOf(other.messages)).toEqual(range(50))
      expect(other.closes).toEqual(['ended'])
      expect(ending.closes).toEqual(['lost'])
    },
  )

  it.each(['opener', 'acceptor'] as const)('closes both sides when the %s resets', async (side) => {
    const streams = await pair()
    const [resetting, other] =
      side === 'opener' ? [streams.opener, streams.acceptor] : [streams.acceptor, streams.opener]
    resetting.stream.reset()
    resetting.stream.reset()
    resetting.stream.end()
    await streams.until(() => resetting.closes.length > 0 && other.closes.length > 0)
    expect(resetting.closes).toEqual(['lost'])
    expect(other.closes).toEqual(['lost'])
  })

  it('neither delivers nor sends messages after close', async () => {
    const { opener, acceptor, until } = await pair()
    for (const id of range(100)) acceptor.stream.send(call(id))
    opener.stream.reset()
    await until(() => opener.closes.length > 0 && acceptor.closes.length > 0)
    const received = opener.messages.length
    for (const { stream } of [opener, acceptor]) {
      stream.send(call(1))
      stream.end()
      stream.reset()
    }
    await until(() => true)
    expect(opener.messages.length).toBe(received)
    expect(acceptor.messages).toEqual([])
    expect([opener.closes, acceptor.closes]).toEqual([['lost'], ['lost']])
  })

  it('allows resetting an accepted stream without calling handle()', async () => {
    const fixture = create()
    const server = await fixture.network.listen(fixture.address(), (stream) => stream.reset())
    servers.push(server)
    const opener = new StreamRecorder(fixture.network.open(server.address, 'replication'))
    opener.stream.send({ cancelled: [1] })
    await fixture.until(() => opener.closes.length > 0)
    expect(opener.closes).toEqual(['lost'])
  })

  it('serves both services independently on one address', async () => {
    const fixture = create()
    const accepted: [StreamService, StreamRecorder][] = []
    const server = await fixture.network.listen(fixture.address(), (stream, service) => {
      accepted.push([service, new StreamRecorder(stream)])
    })
    servers.push(server)
    const peer = new StreamRecorder(fixture.network.open(server.address, 'peer'))
    const replication = new StreamRecorder(fixture.network.open(server.address, 'replication'))
    peer.stream.send(call(1))
    replication.stream.send({ cancelled: [2, 3] })
    await fixture.until(
      () => accepted.filter(([, entry]) => entry.messages.length > 0).length === 2,
    )
    const byService = new Map(accepted)
    byService.get('peer')!.stream.send(call(4))
    byService.get('replication')!.stream.send({ rejected: [{ id: 5, errorCode: 6 }] })
    await fixture.until(() => peer.messages.length + replication.messages.length === 2)
    expect(idsOf(byService.get('peer')!.messages)).toEqual([1])
    expect(byService.get('replication')!.messages).toMatchObject([{ cancelled: [2, 3] }])
    expect(idsOf(peer.messages)).toEqual([4])
    expect(replication.messages).toMatchObject([{ rejected: [{ id: 5, errorCode: 6 }] }])
    replication.stream.reset()
    await fixture.until(() => byService.get('replication')!.closes.length > 0)
    expect([...peer.closes, ...byService.get('peer')!.closes]).toEqual([])
    peer.stream.reset()
  })

  it('reports connection refused when there is no listener', async () => {
    const fixture = create()
    const opener = new StreamRecorder(fixture.network.open(fixture.unusedAddress(), 'peer'))
    opener.stream.send(call(1))
    await fixture.until(() => opener.closes.length > 0)
    expect(opener.closes).toEqual(['refused'])
  })

  it('resets streams when the server closes, and rejects new ones', async () => {
    const { network, server, opener, acceptor, until } = await pair()
    await server.close()
    await until(() => opener.closes.length > 0 && acceptor.closes.length > 0)
    expect([opener.closes, acceptor.closes]).toEqual([['lost'], ['lost']])
    const late = new StreamRecorder(network.open(server.address, 'peer'))
    await until(() => late.closes.length > 0)
    expect(late.closes).toEqual(['refused'])
  })

  it('allows a reset before the stream is established', async () => {
    const fixture = create()
    const { server } = await serve(fixture)
    const opener = new StreamRecorder(fixture.network.open(server.address, 'peer'))
    opener.stream.reset()
    await fixture.until(() => opener.closes.length > 0)
    expect(opener.closes).toEqual(['lost'])
  })

  it('isolates concurrent streams', async () => {
    const fixture = create()
    const { server, accepted } = await serve(fixture, (from, frame) => from.stream.send(frame))
    const openers = range(30).map(
      () => new StreamRecorder(fixture.network.open(server.address, 'peer')),
    )
    openers.forEach(({ stream }, index) => {
      for (const id of range(20)) stream.send(call(index * 100 + id))
    })
    await fixture.until(() => openers.every(({ messages }) => messages.length === 20))
    openers.forEach(({ messages }, index) => {
      expect(idsOf(messages)).toEqual(range(20).map((id) => index * 100 + id))
    })
    openers[3]!.stream.reset()
    await fixture.until(() => accepted.filter(({ closes }) => closes.length > 0).length === 1)
    expect(openers.filter(({ closes }) => closes.length > 0)).toEqual([openers[3]])
    openers.forEach(({ stream }) => {
      stream.reset()
    })
  })
}
