/**
 * Keeps an expensive schema from blocking the registry. A query calls `analyze` for each task, such
 * as parsing a schema (core/schema-tasks.ts). A task first runs inline with a short timeout. If it
 * exceeds that, it runs in the sandbox.
 */
import { hash } from 'node:crypto'
import { serialize } from 'node:v8'
import type { Clock } from '@naru/base'
import {
  ResourceLimitError,
  Sandbox,
  SandboxUnavailableError,
  withTimeout,
} from '@naru/platform/isolation'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { preloadLibraries } from '@naru/schemas'
import { errors } from '../core/errors.ts'
import { type Analyze, moduleUrl, type Tasks, tasks } from '../core/schema-tasks.ts'
import type { RegistryState } from '../core/state.ts'

export type Query<T> = (state: RegistryState, analyze: Analyze) => T
export type SchemaSandbox = Pick<Sandbox<Tasks>, 'run'>

type Input = Parameters<Tasks[keyof Tasks]>[0]

const inlineTimeoutMs = 25

export function createSandbox(clock: Clock): Sandbox<Tasks> {
  return new Sandbox({ moduleUrl, clock, nodeFlags: serviceFlags })
}

/** Unwinds a query that needs the result of a task. */
export class DeferredTask extends Error {
  readonly task: keyof Tasks
  readonly input: Input

  constructor(task: keyof Tasks, input: Input) {
    super(`Task ${task} was deferred`)
    this.task = task
    this.input = input
  }
}

export const deferAll: Analyze = (name, input) => {
  throw new DeferredTask(name, input)
}

/**
 * Calls `attempt` until it completes. A slow task ends the attempt and moves to the sandbox, and
 * the next attempt gets its result if the input is still the same. Queries thus stay synchronous,
 * see one consistent state, and never hold up the writer while they wait.
 */
export async function withAnalysis<T>(
  sandbox: SchemaSandbox,
  signal: AbortSignal,
  attempt: (analyze: Analyze) => Promise<T>,
): Promise<T> {
  const results = new Map<string, unknown>()
  const analyze = (name: keyof Tasks, input: Input) => {
    const known = results.size > 0 ? results.get(keyOf(name, input)) : undefined
    if (known !== undefined) return known
    if ('source' in input) preloadLibraries(input.source)
    if ('priorVersions' in input) input.priorVersions.forEach(preloadLibraries)
    try {
      return withTimeout(name, inlineTimeoutMs, () => tasks[name](input as never))
    } catch (error) {
      if (error instanceof ResourceLimitError) throw new DeferredTask(name, input)
      return rethrow(error as Error)
    }
  }
  for (;;) {
    try {
      return await attempt(analyze as Analyze)
    } catch (error) {
      if (!(error instanceof DeferredTask)) throw error
      const value = await sandbox.run(error.task, error.input, signal).catch(rethrow)
      results.set(keyOf(error.task, error.input), value)
    }
  }
}

/** Uses V8's serializer, because JSON would repeat a referenced schema for each path to it. */
function keyOf(task: keyof Tasks, input: Input): string {
  return `${task}:${hash('sha256', serialize(input))}`
}

function rethrow(error: Error): never {
  if (error instanceof SandboxUnavailableError) {
    throw errors.overloaded(`Cannot process a complex schema now: ${error.message}`)
  }
  const isInvalid = error instanceof ResourceLimitError || error.name === 'InvalidSchemaError'
  throw isInvalid ? errors.invalidSchema(error.message) : error
}
