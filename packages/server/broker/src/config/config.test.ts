import { parseProperties } from '@naru/model'
import { describe, expect, expectTypeOf, it } from 'vitest'
import { resolveConfig } from './config.ts'

const set = (name: string, value: string) => ({ name, value, where: 'here' })
const parse = (text: string) => resolveConfig(parseProperties(text, 'server.properties'))

describe('resolveConfig()', () => {
  it('has working defaults', () => {
    const config = resolveConfig([])
    expect(config.nodeId).toBe(1)
    expect(config.listeners).toEqual([{ listener: 'PLAINTEXT', host: 'localhost', port: 9092 }])
    expect(config.get('log.segment.bytes')).toBe(2 ** 30)
  })

  it('parses properties like Kafka, with later settings taking precedence', () => {
    const config = parse(
      '# a comment\nbroker.id=7\nlog.dirs = /a, /b\nnum.partitions=\\\n  3\nnum.partitions:4\n',
    )
    expect(config.nodeId).toBe(7)
    expect(config.logDirs).toEqual(['/a', '/b'])
    expect(config.get('num.partitions')).toBe(4)
  })

  it('reports the error, its location and a suggestion', () => {
    expect(() => parse('\n\nlog.segmnt.bytes=1')).toThrow(
      'Unknown key log.segmnt.bytes (server.properties, line 3)',
    )
    expect(() => resolveConfig([set('log.segmnt.bytes', '1')])).toThrow(
      expect.objectContaining({ hint: 'Did you mean log.segment.bytes?' }),
    )
    expect(() => parse('num.partitions=many')).toThrow('must be an integer')
    expect(() => parse('num.partitions=0')).toThrow('at least 1')
    expect(() => parse('listeners=nonsense')).toThrow('Cannot parse listener nonsense')
    expect(() => parse('listeners=A://:1,A://:2')).toThrow(
      'Listener names must be unique, got A more than once',
    )
    expect(() => parse('listeners=')).toThrow(
      'at least one client listener, got "" (server.properties, line 1)',
    )
    expect(() => parse('advertised.listeners=EXTERNAL://h:1')).toThrow(
      'is not defined in listeners',
    )
    expect(() => parse('num.io.threads=many')).toThrow('must be an integer')
    expect(() => parse('log.retention.ms=9223372036854775808')).toThrow('at most')
    expect(() => parse('replica.selector.class=my.Selector')).toThrow(
      'must be empty, org.apache.kafka.common.replica.LeaderSelector or org.apache.kafka.common.replica.RackAwareReplicaSelector',
    )
  })

  it('accepts a typical Kafka broker configuration', () => {
    const config = parse(
      [
        'process.roles=broker,controller',
        'listeners=PLAINTEXT://:9092,INTERNAL://h:9094,CTL://:9093',
        'advertised.listeners=PLAINTEXT://public:9092',
        'controller.listener.names=CTL',
        'listener.security.protocol.map=CTL:SASL_SSL,PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,SSL:SSL',
        'auto.create.topics.enable = FALSE',
        'transaction.state.log.load.buffer.size=5242880',
        'num.partitions= +03 ',
      ].join('\n'),
    )
    const plaintext = { listener: 'PLAINTEXT', port: 9092 }
    const internal = { listener: 'INTERNAL', host: 'h', port: 9094 }
    expect(config.listeners).toEqual([{ ...plaintext, host: '' }, internal])
    expect(config.advertised).toEqual([{ ...plaintext, host: 'public' }, internal])
    expect(config.get('auto.create.topics.enable')).toBe(false)
    expect(config.get('num.partitions')).toBe(3)
  })

  it('describes all keys, including ignored Kafka keys', () => {
    const described = parse('broker.id=7\nnum.io.threads=9').describe()
    const lookup = (name: string) => described.find((entry) => entry.name === name)
    expect(lookup('num.io.threads')).toMatchObject({ value: '9', source: 4, type: 'int' })
    expect(lookup('broker.id')).toMatchObject({ value: '7', source: 4 })
    expect(lookup('node.id')).toMatchObject({ value: '7', source: 4 })
    expect(lookup('log.retention.ms')).toMatchObject({ value: '', source: 5, synonyms: [] })
    expect(new Set(described.map(({ name }) => name)).size).toBe(described.length)
  })

  it.each([
    [['group.consumer.session.timeout.ms=30000'], 'group.consumer.min.session.timeout.ms'],
    [['group.consumer.heartbeat.interval.ms=15001'], 'group.consumer.max.heartbeat.interval.ms'],
    [['group.consumer.min.assignment.interval.ms=1001'], 'group.consumer.assignment.interval.ms'],
    [
      ['max.heartbeat.interval.ms', 'heartbeat.interval.ms'].map(
        (k) => `group.consumer.${k}=45000`,
      ),
      'must be greater than group.consumer.heartbeat.interval.ms',
    ],
  ])('rejects out-of-bounds group defaults like Kafka: %j', (lines, expectedMessage) => {
    expect(() => parse(lines.join('\n'))).toThrow(expectedMessage)
  })

  it('by default keeps the offsets of a stopped group for longer than its unread records', () => {
    const config = resolveConfig([])
    const recordHours = config.get('log.roll.hours') + config.get('log.retention.hours')
    expect(config.get('offsets.retention.minutes')).toBeGreaterThan(60 * recordHours)
  })

  it('rejects a move that is also a restore', () => {
    expect(() => parse('naru.storage.moved=true\nnaru.storage.restored=true')).toThrow(
      'naru.storage.moved must be false if naru.storage.restored is set',
    )
  })

  it('rejects configs that enable unsupported security features', () => {
    expect(() => parse('ssl.engine.factory.class=X')).toThrow('Java plugins')
    expect(() => parse('listener.security.protocol.map=A')).toThrow('Cannot parse A')
    expect(() => parse('authorizer.class.name=X')).toThrow('StandardAuthorizer')
  })

  it('accepts unit suffixes only for durations and sizes', () => {
    expect(parse('log.retention.ms=7d').topicDefaults.get('retention.ms')).toBe('604800000')
    expect(parse('log.segment.bytes=64MiB').topicDefaults.get('segment.bytes')).toBe('67108864')
    expect(() => parse('num.partitions=3d')).toThrow('an integer')
  })

  it('gives milliseconds precedence over minutes over hours, as Kafka does', () => {
    const lookup = (text: string) => parse(text).topicDefaults.get('retention.ms')
    expect(lookup('log.retention.hours=2')).toBe('7200000')
    expect(lookup('log.retention.hours=2\nlog.retention.minutes=3')).toBe('180000')
    expect(lookup('log.retention.ms=5\nlog.retention.minutes=3')).toBe('5')
    expect(lookup('log.retention.hours=-1')).toBe('-1')
  })

  it('lists ignored keys', () => {
    const unclean = parse('unclean.leader.election.enable=true')
    expect(unclean.topicDefaults.get('unclean.leader.election.enable')).toBe('true')
    expect(unclean.ignoredKeys).toEqual([])
    expect(parse('num.io.threads=8').ignoredKeys).toEqual(['num.io.threads'])
  })
})

describe('existing Kafka configurations', () => {
  it.each([
    'security.inter.broker.protocol=PLAINTEXT',
    'authorizer.class.name=',
    'authorizer.class.name=X\nauthorizer.class.name=',
    'ssl.client.auth=none',
    'ssl.endpoint.identification.algorithm=',
    'sasl.login.refresh.buffer.seconds=300',
    'remote.log.storage.system.enable=false',
    'inter.broker.protocol.version=3.9',
    'zookeeper.connection.timeout.ms=18000',
    'broker.id=-1',
    'log.cleaner.threads=0',
    'log.retention.bytes=-2',
    'group.consumer.migration.policy=DISABLED',
    'group.coordinator.rebalance.protocols=classic,consumer,share',
    'cruise.control.metrics.topic=metrics',
    'rsm.config.encryption.enabled=false',
    'zookeeper.connect=zk:2181\nbroker.id=1',
  ])('accepts %j, which enables no unsupported feature', (text) => {
    expect(parse(text).nodeId).toBe(1)
  })

  it.each([
    ['security.inter.broker.protocol=SSL', 'must name a configured listener'],
    ['listener.name.inside.ssl.client.auth=required', 'must name a listener with TLS'],
    ['listener.name.inside.plain.sasl.server.callback.handler.class=X', 'Java plugins'],
    ['remote.log.storage.system.enable=true', 'needs naru.remote.storage.url'],
    ['rsm.config.encryption.enabled=true', 'do not encrypt remote records'],
    ['zookeeper.connect=zk:2181', 'no ZooKeeper'],
    ['zookeeper.connect=zk:2181\nbroker.id=0', 'no ZooKeeper'],
    ['zookeeper.connect=zk:2181\nbroker.id=2', 'no ZooKeeper'],
    ['naru.http.allowed.hosts=a.example,b.example:9392', 'without a scheme, port or pattern'],
    ['naru.cluster.id=a b', 'without blanks'],
    ['naru.startup.topics=orders:0:1', 'Cannot parse orders:0:1'],
    ['naru.startup.topics=or/ders:1:1', 'Topic name must contain only'],
    ['controller.quorum.auto.join.enable=true', 'added by an administrator'],
    ['group.coordinator.rebalance.protocols=classic', 'cannot be disabled'],
    ['metadata.max.retention.bytes=1000', 'shorter retention'],
    ['advertised.listeners=PLAINTEXT://0.0.0.0:9092', 'must be routable'],
    ['advertised.listeners=PLAINTEXT://10.0.0.3 10.1.0.2:9092', 'Cannot parse listener'],
    ['advertised.listeners=PLAINTEXT://[fd00::3 fd01::2]:9092', 'Cannot parse listener'],
    ['naru.no.such.key.at.all=1', 'Unknown key'],
  ])('rejects %s with a reason', (text, reason) => {
    expect(() => parse(text)).toThrow(reason)
  })

  it('exposes neither passwords nor the values of ignored keys', () => {
    const config = parse('ssl.key.password=hunter2\nsasl.unknown=hunter2')
    expect(config.ignoredKeys).toEqual(['sasl.unknown'])
    expect(JSON.stringify(config.describe())).not.toContain('hunter2')
  })

  it('disables the idle timeout with -1', () => {
    expect(parse('connections.max.idle.ms=-1').connectionsMaxIdleMs).toBe(Number.POSITIVE_INFINITY)
  })

  it('advertises the host name for wildcards, also to the peers of a broker-only node', () => {
    const listeners = set('listeners', 'A://:1,B://0.0.0.0:2')
    const single = resolveConfig([listeners], 'b.test')
    expect(single.advertised.map(({ host }) => host)).toEqual(['b.test', 'localhost'])
    const member = resolveConfig([listeners, set('controller.quorum.voters', '2@c:3')], 'b.test')
    expect(member.advertised.map(({ host }) => host)).toEqual(['b.test', 'b.test'])
    expect(member.internal).toEqual({
      listen: { host: '', port: 9292 },
      advertised: { host: 'b.test', port: 9292 },
    })
  })
})

it.each(['offsets.topic.segment.bytes', 'transaction.state.log.segment.bytes'])(
  'rejects %s below the minimum segment size of a topic',
  (name) => {
    expect(() => resolveConfig([set(name, '1048575')])).toThrow('1048576')
  },
)

it('a lookup accepts only keys that have an effect, and returns the type of the key', () => {
  const config = parse('')
  expectTypeOf(config.get('num.partitions')).toEqualTypeOf<number>()
  expectTypeOf(config.get('auto.create.topics.enable')).toEqualTypeOf<boolean>()
  expectTypeOf(config.get('log.dirs')).toEqualTypeOf<readonly string[]>()
  expectTypeOf(config.get('naru.flush')).toEqualTypeOf<'ack' | 'async' | 'never'>()
  expectTypeOf(config.get('log.retention.ms')).toEqualTypeOf<number | undefined>()
  type Name = Parameters<(typeof config)['get' | 'text' | 'isSet']>[0]
  expectTypeOf<'num.partitions'>().toExtend<Name>()
  expectTypeOf<'num.partition'>().not.toExtend<Name>()
  expectTypeOf<'num.io.threads'>().not.toExtend<Name>()
  expect(config.get('log.retention.ms')).toBeUndefined()
})
