/**
 * The internals of kafkajs on which OpenTelemetry's instrumentation and Datadog's tracer depend,
 * besides the class `Kafka`. Both wrap the factories of producers and consumers, to capture the
 * `cluster` from which they later read the cluster id.
 */
import type { Session } from './session.ts'

interface FactoryArguments<T> {
  readonly cluster: {
    readonly brokerPool: { readonly metadata: { readonly clusterId: string | null } | undefined }
  }
  create(): T
}

const factory = <T>({ create }: FactoryArguments<T>): T => create()

/** The package passes each through the file in which kafkajs has it; see kafkajs-layout.ts. */
export const factories = { producer: factory, consumer: factory }

/** The method that a tracer replaces in each client. */
const tracedMethods = { producer: 'send', consumer: 'run' } as const

/**
 * Creates a client where tracers can see it, and turns off its own spans if one has taken over.
 * That is assumed only if both the method of `Kafka` (`isPatched`) and the client's own method were
 * replaced. The first alone may be due to a subclass, and the second alone to a mock.
 */
export function createTraceable<T extends object>(
  kind: keyof typeof factories,
  { session, isPatched }: { session: Session; isPatched: boolean },
  create: () => T,
): T {
  const brokerPool = {
    get metadata() {
      return session.metadata
    },
  }
  const client = factories[kind]({ cluster: { brokerPool }, create })
  const method = () => Reflect.get(client, tracedMethods[kind])
  const original = method()
  session.hasOtherTracer = () => isPatched && method() !== original
  return client
}
