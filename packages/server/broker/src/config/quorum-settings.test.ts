import { parseProperties } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { resolveConfig } from './config.ts'

const parse = (...lines: string[]) =>
  resolveConfig(parseProperties(lines.join('\n'), 'server.properties'))
const hostPort = (host: string, port: number) => ({ host, port })
const listenAddress = (host: string, port: number) => ({
  listen: hostPort(host, port),
  advertised: hostPort(host, port),
})
const threeVoters = 'controller.quorum.voters=1@a:9292, 2@b:9293, 3@[::1]:9294'

describe('quorum configuration', () => {
  it('defaults to a standalone node without internal or gRPC listeners', () => {
    const { quorum, internal, grpc } = parse()
    expect(quorum).toEqual({
      voters: [],
      bootstrapServers: [],
      isStandalone: true,
      electionTimeoutMs: 600,
    })
    expect({ internal, grpc }).toEqual({ internal: undefined, grpc: undefined })
  })

  it('parses the voters and listens on the local voter address', () => {
    const { quorum, internal } = parse('node.id=3', threeVoters)
    expect(quorum.voters).toEqual([
      { nodeId: 1, host: 'a', port: 9292 },
      { nodeId: 2, host: 'b', port: 9293 },
      { nodeId: 3, host: '::1', port: 9294 },
    ])
    expect(quorum.isStandalone).toBe(false)
    expect(internal).toEqual(listenAddress('::1', 9294))
  })

  it('makes a non-voter discover the quorum', () => {
    const added = parse('node.id=4', threeVoters)
    expect(added.quorum.isStandalone).toBe(false)
    expect(added.internal).toEqual(listenAddress('localhost', 9295))
    const seeded = parse('node.id=5', 'controller.quorum.bootstrap.servers=a:9292,b:9293')
    expect(seeded.quorum).toMatchObject({
      voters: [],
      bootstrapServers: [hostPort('a', 9292), hostPort('b', 9293)],
      isStandalone: false,
    })
  })

  it('is standalone if the node lists only itself', () => {
    expect(parse('controller.quorum.voters=1@here:9292').quorum.isStandalone).toBe(true)
    const seeded = parse(
      'controller.quorum.bootstrap.servers=127.0.0.1:9292',
      'naru.internal.listeners=:9292',
    )
    expect(seeded.quorum).toMatchObject({ bootstrapServers: [], isStandalone: true })
  })

  it.each([
    ['controller.quorum.voters=1@a', 'Cannot parse 1@a in controller.quorum.voters'],
    ['controller.quorum.voters=a:9292', 'Cannot parse a:9292 in controller.quorum.voters'],
    ['controller.quorum.voters=1@:9292', 'must list routable addresses, got 1@:9292'],
    ['controller.quorum.voters=1@0.0.0.0:9292', 'must list routable addresses, got 1@0.0.0.0:9292'],
    ['controller.quorum.bootstrap.servers=[::]:9292', 'must list routable addresses'],
    ['controller.quorum.voters=1@a:0', 'must list routable addresses, got 1@a:0'],
    ['controller.quorum.voters=1@a:65536', 'Cannot parse 1@a:65536'],
    [
      'controller.quorum.voters=1@a:1,1@b:1',
      'controller.quorum.voters lists node 1 more than once',
    ],
    ['controller.quorum.voters=1@a:1,2@a:1', 'controller.quorum.voters lists a:1 more than once'],
    ['controller.quorum.bootstrap.servers=a', 'Cannot parse a in controller.quorum.bootstrap'],
    ['naru.peer.addresses=2=a:1', 'Cannot parse 2=a:1 in naru.peer.addresses'],
    ['controller.quorum.election.timeout.ms=99', 'at least 100'],
    ['controller.quorum.voter=1@a:1', 'Unknown key controller.quorum.voter'],
  ])('rejects %s', (line, message) => {
    expect(() => parse('', line)).toThrow(message)
    expect(() => parse('', line)).toThrow('(server.properties, line 2)')
  })

  it('hints at the expected format or the closest key', () => {
    const hintOf = (line: string) => {
      try {
        return parse(line)
      } catch (error) {
        return (error as { hint: string }).hint
      }
    }
    expect(hintOf('controller.quorum.voters=a:1')).toContain('id@host:port')
    expect(hintOf('naru.grpc.listeners=GRPC://a:1')).toContain('host:port')
    expect(hintOf('controller.quorum.voter=1@a:1')).toContain('Did you mean controller.quorum.v')
  })
})

describe('process.roles', () => {
  it.each([
    ['controller', [], 'requires a listener of controller.listener.names'],
    ['controller', ['listeners=PLAINTEXT://:9092,CONTROLLER://:9093'], 'got PLAINTEXT'],
    [
      'broker',
      [threeVoters],
      'node.id 1 is in controller.quorum.voters, so process.roles must include',
    ],
    [
      'broker,controller',
      ['node.id=7', threeVoters],
      'node.id 7 is not in controller.quorum.voters',
    ],
    ['broker', [], 'requires a controller quorum'],
    ['voter', [], 'must be one of broker, controller'],
  ])('rejects %s with %j', (roles, lines, message) => {
    expect(() => parse(...lines, `process.roles=${roles}`)).toThrow(message)
  })

  it("accepts Kafka's sample of a controller, which forms a quorum of one", () => {
    const config = parse(
      'process.roles=controller',
      'controller.quorum.bootstrap.servers=localhost:9093',
      'listeners=CONTROLLER://:9093',
      'advertised.listeners=CONTROLLER://localhost:9093',
      'controller.listener.names=CONTROLLER',
      'log.dirs=/tmp/kraft-controller-logs',
    )
    expect(config).toMatchObject({
      role: 'controller',
      listeners: [],
      quorum: { isStandalone: true },
      internal: { listen: hostPort('', 9093), advertised: hostPort('localhost', 9093) },
      metadataDir: '/tmp/kraft-controller-logs',
    })
  })

  it('ignores the client listeners that images and examples also set on a controller', () => {
    const config = parse(
      'process.roles=controller',
      threeVoters,
      'listeners=CONTROLLER://:9292',
      'inter.broker.listener.name=PLAINTEXT',
      'naru.grpc.listeners=:9192',
      'metadata.log.dir=/metadata',
    )
    expect(config).toMatchObject({ grpc: undefined, advertised: [], logDirs: ['/metadata'] })
  })

  it('accepts combined, broker-only and standalone nodes', () => {
    expect(parse('process.roles=broker,controller', threeVoters).quorum.isStandalone).toBe(false)
    expect(parse('process.roles=broker', 'node.id=4', threeVoters).quorum.isStandalone).toBe(false)
    expect(parse('process.roles=broker,controller').quorum.isStandalone).toBe(true)
  })
})

describe('Kafka configuration for a single combined node', () => {
  const listeners = [
    'process.roles=broker,controller',
    'listeners=PLAINTEXT://:9092,CONTROLLER://:9093',
    'controller.listener.names=CONTROLLER',
  ]

  it('works with static voters', () => {
    const config = parse(...listeners, 'controller.quorum.voters=1@host:9093')
    expect(config.quorum.isStandalone).toBe(true)
    expect(config.internal).toEqual({
      listen: hostPort('', 9093),
      advertised: hostPort('host', 9093),
    })
    expect(config.listeners.map(({ listener }) => listener)).toEqual(['PLAINTEXT'])
  })

  it("works with bootstrap servers, as in Kafka's sample configuration", () => {
    const config = parse(
      ...listeners,
      'controller.quorum.bootstrap.servers=localhost:9093',
      'advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
    )
    expect(config.quorum).toMatchObject({ bootstrapServers: [], isStandalone: true })
    expect(config.internal).toEqual({
      listen: hostPort('', 9093),
      advertised: hostPort('localhost', 9093),
    })
  })

  it('never opens an SSL controller listener as plaintext', () => {
    const map = 'listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:PLAINTEXT'
    expect(parse(...listeners, map).internal).toBeUndefined()
    expect(() => parse(...listeners, map, 'controller.quorum.voters=1@host:9093')).toThrow(
      'Listener CONTROLLER uses SSL, which requires ssl.keystore.location',
    )
  })
})

describe('internal listener', () => {
  it('overrides the controller listener and advertises the voter address', () => {
    const internalSetting = 'naru.internal.listeners=:9292'
    const kafka = 'listeners=PLAINTEXT://:9092,CONTROLLER://:9093'
    expect(parse(internalSetting, kafka, threeVoters).internal).toEqual({
      listen: hostPort('', 9292),
      advertised: hostPort('a', 9292),
    })
    expect(parse(internalSetting).internal).toEqual({
      listen: hostPort('', 9292),
      advertised: hostPort('localhost', 9292),
    })
  })

  it('must bind or advertise the port in controller.quorum.voters', () => {
    const other = 'naru.internal.listeners=localhost:9999'
    expect(() => parse(threeVoters, other)).toThrow(
      'controller.quorum.voters lists this node as 1@a:9292, but its internal listener is localhost:9999',
    )
    const advertised = 'naru.internal.advertised.listeners=public:9292'
    expect(parse(threeVoters, other, advertised).internal).toEqual({
      listen: hostPort('localhost', 9999),
      advertised: hostPort('public', 9292),
    })
    expect(() => parse(threeVoters, 'naru.internal.advertised.listeners=a:1')).toThrow('1@a:9292')
    const controller = 'listeners=PLAINTEXT://:9092,CONTROLLER://:9093'
    expect(() => parse(threeVoters, controller)).toThrow('its internal listener is :9093')
  })

  it.each([
    ['naru.internal.listeners=a:1,b:2', 'must be a single address'],
    ['naru.internal.listeners=a', 'Cannot parse a in naru.internal.listeners'],
    ['naru.internal.advertised.listeners=a:1', 'Advertised address a:1 has no matching listener'],
    ['naru.grpc.advertised.listeners=a:1', 'Advertised address a:1 has no matching listener'],
    [
      'naru.internal.listeners=localhost:9092',
      'uses port 9092, which another listener already uses',
    ],
    ['naru.grpc.listeners=:9092', 'uses port 9092, which another listener already uses'],
  ])('rejects %s', (line, message) => {
    expect(() => parse(line)).toThrow(message)
  })

  it('rejects a non-routable advertised address', () => {
    for (const address of [':9292', 'a:0', '0.0.0.0:9292']) {
      const advertised = `naru.internal.advertised.listeners=${address}`
      expect(() => parse('naru.internal.listeners=:9292', advertised)).toThrow(
        'must have a routable host',
      )
    }
  })
})

it('describes the advertised gRPC address', () => {
  const advertisedGrpc = (...lines: string[]) =>
    parse(...lines)
      .describe()
      .find(({ name }) => name === 'naru.grpc.advertised.listeners')?.value
  expect(advertisedGrpc()).toBe('')
  expect(advertisedGrpc('naru.grpc.listeners=0.0.0.0:9192')).toBe(':9192')
  expect(advertisedGrpc('naru.grpc.listeners=localhost:9192')).toBe('localhost:9192')
  expect(
    advertisedGrpc('naru.grpc.listeners=:9192', 'naru.grpc.advertised.listeners=[::1]:1'),
  ).toBe('[::1]:1')
})

describe('a gRPC port for a Kafka listener', () => {
  const kafka = ['listeners=IN://:1,OUT://:2', 'advertised.listeners=IN://in:1,OUT://out:20']
  const ports = 'naru.grpc.listeners=:3,out://:4'

  it("is advertised as configured, or with that listener's host", () => {
    const named = (...lines: string[]) => parse(...kafka, ports, ...lines).grpc?.named
    const port = { listener: 'OUT', listen: hostPort('', 4) }
    expect(named()).toEqual([{ ...port, advertised: hostPort('out', 4) }])
    expect(named('naru.grpc.advertised.listeners=in:3,OUT://[::1]:40')).toEqual([
      { ...port, advertised: hostPort('::1', 40) },
    ])
  })

  it.for([
    ['naru.grpc.listeners=OUT://:4', 'must have an entry without a listener name'],
    ['naru.grpc.listeners=:3,OTHER://:4', 'must name a listener (IN, OUT), got OTHER'],
    ['naru.grpc.listeners=:3,OUT://:4,OUT://:5', 'must be a single address'],
    ['naru.grpc.listeners=:3,OUT://:3', 'uses port 3'],
    ['naru.grpc.advertised.listeners=in:3,IN://a:5', 'a:5 has no matching listener'],
  ] as const)('rejects %s', ([line, message]) => {
    expect(() => parse(...kafka, ports, line)).toThrow(message)
  })
})

it('describes the bound ports of listeners configured with port 0', () => {
  const lines = [
    'listeners=PLAINTEXT://:0,inside://[::1]:0,OTHER://a:7',
    'advertised.listeners=PLAINTEXT://p:0,OTHER://o:70',
    'naru.grpc.listeners=:0',
    'naru.http.listeners=localhost:0',
  ]
  const listeners = [
    { listener: 'PLAINTEXT', host: '', port: 1 },
    { listener: 'INSIDE', host: '::1', port: 2 },
    { listener: 'OTHER', host: 'a', port: 7 },
  ]
  const grpc = { listen: hostPort('', 3), advertised: hostPort('localhost', 3) }
  const http = { listen: hostPort('localhost', 4), advertised: hostPort('localhost', 4) }
  const values = new Map(
    parse(...lines)
      .describe({ listeners, grpc, http })
      .map(({ name, value }) => [name, value]),
  )
  expect(values.get('listeners')).toBe('PLAINTEXT://:1,inside://[::1]:2,OTHER://a:7')
  expect(values.get('advertised.listeners')).toBe('PLAINTEXT://p:1,OTHER://o:70')
  expect(values.get('naru.grpc.listeners')).toBe(':3')
  expect(values.get('naru.grpc.advertised.listeners')).toBe(':3')
  expect(values.get('naru.http.listeners')).toBe('localhost:4')
  const off = { grpc: undefined, http: undefined }
  const unset = parse().describe({ listeners: listeners.slice(0, 1), ...off })
  expect(unset).toEqual(parse().describe())
})

it('parses peer address overrides', () => {
  const { peerAddresses } = parse('naru.peer.addresses=2@proxy:1,3@proxy:2')
  expect([...peerAddresses]).toEqual([
    [2, hostPort('proxy', 1)],
    [3, hostPort('proxy', 2)],
  ])
})

it('rejects a session timeout that one lost heartbeat would exceed', () => {
  expect(parse().get('broker.session.timeout.ms')).toBe(2000)
  expect(parse().get('broker.heartbeat.interval.ms')).toBe(200)
  expect(() => parse('broker.session.timeout.ms=300')).toThrow('must be at least twice')
  expect(parse('broker.heartbeat.interval.ms=2000').get('broker.session.timeout.ms')).toBe(9000)
  expect(() =>
    parse('broker.session.timeout.ms=2000', 'broker.heartbeat.interval.ms=1001'),
  ).toThrow('(server.properties, line 1)')
  parse('broker.session.timeout.ms=9s', 'broker.heartbeat.interval.ms=2s')
})

it('reports the role, not the port, of a broker that has the id of a voter', () => {
  const broker = ['process.roles=broker', 'node.id=2', 'naru.internal.listeners=:9999']
  expect(() => parse(...broker, threeVoters)).toThrow('process.roles must include controller')
})
