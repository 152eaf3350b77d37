import type { KafkaError, Result } from '@naru/model'
import type { Type } from '@naru/protocol'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { ReadonlyDeep } from '../readonly-deep.ts'

/** A command's schemas and handler. */
export interface CommandDefinition<Q, R> {
  readonly request: Type<Q>
  /** Must not have a field named `error`, which identifies a rejection. */
  readonly response: Type<R>
  /** Safe to retry, even if other commands are interleaved. */
  readonly isIdempotent: boolean
  decide(
    image: MetadataImage,
    request: ReadonlyDeep<Q>,
    context: DecideContext,
  ): Decision<Result<ReadonlyDeep<R>>>
}

/** Lets TypeScript infer the values from the schemas. */
export function defineCommand<Q, R>(definition: CommandDefinition<Q, R>): CommandDefinition<Q, R> {
  return definition
}

/** A decision that rejects the command and writes no records. */
export function rejectCommand(response: KafkaError): Decision<KafkaError> {
  return { records: [], response }
}
