/** Serializable controller requests, which any broker can forward. */

import { cleanRestartCause, type Result } from '@naru/model'
import type { Type, ValueOf } from '@naru/protocol'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { ReadonlyDeep } from '../readonly-deep.ts'
import type { MetadataRecord } from '../records/records.ts'
import { inheritSettings } from '../settings/static-configs.ts'
import type { CommandDefinition } from './command-definition.ts'
import { definitions } from './command-table.ts'

type Definitions = typeof definitions
export type CommandType = keyof Definitions

export type RequestOf<T extends CommandType> = ReadonlyDeep<ValueOf<Definitions[T]['request']>>
export type ResponseOf<T extends CommandType> = ReadonlyDeep<ValueOf<Definitions[T]['response']>>

export type Command = { [T in CommandType]: { readonly type: T } & RequestOf<T> }[CommandType]

/** Evaluates a command without mutating the image. The first record holds the time and cause. */
export function decide<T extends CommandType>(
  image: MetadataImage,
  command: Command & { readonly type: T },
  context: DecideContext,
): Decision<Result<ResponseOf<T>>> {
  const definition = definitions[command.type] as CommandDefinition<unknown, unknown>
  const settings = inheritSettings(image, context.settings)
  const { records, response, isPartial } = definition.decide(image, command, {
    ...context,
    settings,
  })
  return {
    records: withChangeRecord(image, command, { records, nowMs: context.nowMs }),
    response,
    ...(isPartial && { isPartial }),
  } as Decision<Result<ResponseOf<T>>>
}

/** Whether a command may be retried after an unknown outcome. */
export function isIdempotent(type: CommandType): boolean {
  return definitions[type].isIdempotent
}

function withChangeRecord(
  image: MetadataImage,
  command: Command,
  { records, nowMs }: { records: readonly MetadataRecord[]; nowMs: number },
): readonly MetadataRecord[] {
  if (records.length === 0) return records
  const cause = causeOf(image, command)
  return [{ type: 'change', timestampMs: BigInt(nowMs), cause }, ...records]
}

function causeOf({ brokers }: MetadataImage, command: Command): string {
  if ('cause' in command) return command.cause
  const isCleanRestart =
    command.type === 'registerBroker' &&
    brokers.get(command.nodeId)?.isFenced === false &&
    command.directories.every(({ shutdownKind }) => shutdownKind === 'clean')
  return isCleanRestart ? cleanRestartCause : command.type
}

/** The schemas of a command. Undefined for an unknown name. */
export function schemasOf(
  type: string,
): { readonly request: Type<unknown>; readonly response: Type<unknown> } | undefined {
  return Object.hasOwn(definitions, type) ? definitions[type as CommandType] : undefined
}
