import { createAdmin } from './admin/admin.ts'
import { createConsumer } from './consumer/consumer.ts'
import { clientEvents, consumerEvents, Emitter } from './emitter.ts'
import { createLogger } from './logger.ts'
import { createProducer } from './producer/producer.ts'
import { RetryPolicy } from './retry-policy.ts'
import { customSaslOf, saslOf } from './sasl.ts'
import { Session, type SessionSettings } from './session.ts'
import { createTraceable } from './tracers.ts'
import { createTransport } from './transport.ts'
import type {
  Admin,
  AdminConfig,
  Consumer,
  ConsumerConfig,
  KafkaConfig,
  Logger,
  Producer,
  ProducerConfig,
  RetryOptions,
} from './types/index.ts'
import { integerOption, isOnByDefault, unlimited, warnOfIgnored } from './validation.ts'

const internals = Symbol('internals')

interface Internals {
  readonly logger: Logger
  session(name: string, events: object, retry?: RetryOptions, metadataMaxAge?: number): Session
}

/**
 * The settings for one cluster. Each producer, consumer and admin has its own connections.
 *
 * @example
 * ```ts
 * import { Kafka } from '@naru/kafkajs'
 *
 * const brokers = ['localhost:9092', 'localhost:9093', 'localhost:9094']
 * const producer = new Kafka({ clientId: 'shop', brokers }).producer()
 * await producer.connect()
 * await producer.send({ topic: 'orders', messages: [{ key: 'ada', value: 'tea' }] })
 * await producer.disconnect()
 * ```
 */
export class Kafka {
  /**
   * Not a private field, which a `Proxy` of the instance cannot read.
   * @internal
   */
  readonly [internals]: Internals

  /** Performs no I/O. Throws for an invalid or unsupported option, and logs an unknown one. */
  constructor(config: KafkaConfig) {
    const { brokers, clientId, ssl, sasl, socketFactory, retry, logLevel, logCreator, ...others } =
      config
    const { connectionTimeout, requestTimeout, enforceRequestTimeout, ...rest } = others
    const logger = createLogger(logLevel, logCreator)
    warnOfIgnored(logger, 'client', rest)
    const connectionTimeoutMs = integerOption(
      logger,
      'connectionTimeout',
      connectionTimeout,
      10_000,
      1,
    )
    const requestTimeoutMs = integerOption(logger, 'requestTimeout', requestTimeout, 30_000, 1)
    const options = {
      clientId: clientId || 'kafkajs',
      requestTimeoutMs: isOnByDefault(enforceRequestTimeout) ? requestTimeoutMs : unlimited,
      transport: createTransport(ssl, connectionTimeoutMs, socketFactory),
      sasl: saslOf(sasl),
    }
    const settings = { brokers, options, customSasl: customSaslOf(sasl, logger) }
    this[internals] = {
      logger,
      session: (name, events, ownRetry, metadataMaxAge) =>
        createSession(settings, logger.namespace(name), {
          events,
          retry: { ...retry, ...ownRetry },
          metadataMaxAge,
        }),
    }
  }

  /** Creates a producer. Throws for an invalid option. */
  producer({ retry, metadataMaxAge, ...config }: ProducerConfig = {}): Producer {
    const session = this[internals].session(
      'Producer',
      clientEvents('producer'),
      retry,
      metadataMaxAge,
    )
    const isPatched = this.producer !== unpatched.producer
    return createTraceable('producer', { session, isPatched }, () =>
      createProducer(session, config),
    )
  }

  /** Creates a member of a consumer group. Throws for an invalid option. */
  consumer(config: ConsumerConfig): Consumer {
    const { retry, ...others } = { ...config }
    const session = this[internals].session(
      'Consumer',
      consumerEvents,
      retry,
      others.metadataMaxAge,
    )
    const isPatched = this.consumer !== unpatched.consumer
    return createTraceable('consumer', { session, isPatched }, () =>
      createConsumer(session, others),
    )
  }

  /** Creates an admin client. */
  admin({ retry, ...rest }: AdminConfig = {}): Admin {
    const session = this[internals].session('Admin', clientEvents('admin'), retry)
    warnOfIgnored(session.logger, 'admin', rest)
    return createAdmin(session)
  }

  /** Returns the logger from which those of the clients take their initial level. */
  logger(): Logger {
    return this[internals].logger
  }
}

function createSession(
  { options, ...settings }: Pick<SessionSettings, 'brokers' | 'options' | 'customSasl'>,
  logger: Logger,
  {
    events,
    retry,
    metadataMaxAge,
  }: { events: object; retry: RetryOptions; metadataMaxAge: number | undefined },
): Session {
  return new Session({
    ...settings,
    options: {
      ...options,
      metadataMaxAgeMs: integerOption(logger, 'metadataMaxAge', metadataMaxAge, 300_000),
    },
    retry: new RetryPolicy(retry, logger),
    logger,
    emitter: new Emitter(events, logger),
  })
}

const unpatched = { producer: Kafka.prototype.producer, consumer: Kafka.prototype.consumer }
