/** Runs the example programs on one topic. Each producer writes `CLIENT-0`, `CLIENT-1`, ... */
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { createInterface } from 'node:readline'
import { eventually, within } from '../../support/eventually.ts'
import { type ExampleTree, type Language, startExample } from '../../support/example-programs.ts'
import type { Entry, OperationLog, Role } from './checker.ts'
import type { Deployment } from './deployment.ts'

export const topic = 'numbers'
const roles: readonly Role[] = ['produce', 'consume', 'tail', 'worker']
const intervalMs = 1_000
/** Traffic pauses at this lag, so that a worker can catch up however slow the machine is. */
const maxLag = 60
/** Enough calls for a proxy to have tried every broker. */
const minProgress = 3
/** A broker takes 40 seconds to release the record that it has sent into a half-open connection. */
const timeoutMs = 120_000

interface Example {
  /** The language, or `asyncio`. */
  readonly client: string
  readonly language: Language
  readonly role: Role
  readonly command: readonly [string, ...string[]]
}

function examplesOf(language: Language): Example[] {
  const basic = roles.map(
    (role): Example => ({ client: language, language, role, command: [role] }),
  )
  if (language === 'typescript') return basic
  const batches: Example = { client: language, language, role: 'consume', command: ['batches'] }
  if (language === 'go') return [...basic, batches]
  const asyncio = roles.map(
    (role): Example => ({ client: 'asyncio', language, role, command: ['with_asyncio', role] }),
  )
  return [...basic, batches, ...asyncio]
}

class Program implements OperationLog {
  readonly name: string
  readonly role: Role
  readonly entries: Entry[] = []
  readonly child: ChildProcessWithoutNullStreams
  readonly closed: Promise<unknown>
  stderr = ''
  #lastOutputMs = performance.now()
  #stallMs = 0

  constructor(
    { client, language, role, command }: Example,
    { addresses, env }: Deployment,
    tree?: ExampleTree,
  ) {
    this.name = `${client}-${command.at(-1)}`
    this.role = role
    const group = role === 'consume' || role === 'worker' ? [this.name] : []
    this.child = startExample(language, [...command, topic, ...group], addresses, env, tree)
    this.closed = new Promise((resolve) => this.child.on('close', resolve))
    // A program that has exited is reported with its error output instead.
    this.child.stdin.on('error', () => {})
    this.child.stderr.on('data', (chunk) => {
      this.stderr = (this.stderr + chunk).slice(-2_000)
    })
    createInterface(this.child.stdout).on('line', (line) => {
      // A producer prints only the position, in input order.
      const [position = '', value = `${client}-${this.entries.length}`] = line.split('  ')
      this.entries.push({ position, value })
      this.#stallMs = Math.max(this.#stallMs, performance.now() - this.#lastOutputMs)
      this.#lastOutputMs = performance.now()
    })
  }

  /** The exit code or signal, or null while the program runs. */
  get exit(): number | string | null {
    return this.child.exitCode ?? this.child.signalCode
  }

  /** The longest time between two lines of output since the last call. */
  takeStallMs(): number {
    const stallMs = this.#stallMs
    this.#stallMs = 0
    return stallMs
  }

  /** The number of distinct records that the program has handled, from a sequence number on. */
  countFrom(first: number): number {
    const values = this.entries.map(({ value }) => value)
    return new Set(values.filter((value) => Number(value.split('-')[1]) >= first)).size
  }
}

export class Workload implements AsyncDisposable {
  readonly programs: Program[] = []
  readonly #producers = new Map<string, Program>()
  readonly #timer = setInterval(() => {
    if (this.programs.every((program) => this.#lagOf(program) < maxLag)) this.submit(1)
  }, intervalMs)
  /** The number of lines that each producer was given. */
  #submitted = 0

  constructor(languages: readonly Language[], deployment: Deployment, tree?: ExampleTree) {
    for (const example of languages.flatMap(examplesOf)) {
      const program = new Program(example, deployment, tree)
      this.programs.push(program)
      if (example.role === 'produce') this.#producers.set(example.client, program)
    }
  }

  submit(count: number): void {
    for (const end = this.#submitted + count; this.#submitted < end; this.#submitted++) {
      for (const [client, { child }] of this.#producers)
        child.stdin.write(`${client}-${this.#submitted}\n`)
    }
  }

  /** Waits until every program has handled records that are submitted from now on. */
  async waitForProgress(situation: string): Promise<void> {
    const first = this.#submitted
    await this.#until(`progress ${situation}`, (program) => program.countFrom(first) >= minProgress)
  }

  /** Lets every program handle every record, and ends it as a user would. */
  async finish(): Promise<void> {
    clearInterval(this.#timer)
    await this.#until('all records', (program) => this.#lagOf(program) <= 0)
    for (const { role, child } of this.programs) {
      if (role === 'produce') child.stdin.end()
      else child.kill('SIGINT')
    }
    for (const { name, closed } of this.programs) await within(timeoutMs, `${name} exits`, closed)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer)
    for (const { child } of this.programs) child.kill('SIGKILL')
    await Promise.all(this.programs.map(({ closed }) => closed))
  }

  #lagOf(program: Program): number {
    const sources = program.role === 'produce' ? 1 : this.#producers.size
    return sources * this.#submitted - program.countFrom(0)
  }

  async #until(goal: string, isDone: (program: Program) => boolean): Promise<void> {
    const describe = () => {
      const late = this.programs.filter((program) => !isDone(program))
      const states = late.map((each) => `${each.name} lacks ${this.#lagOf(each)}:\n${each.stderr}`)
      return [`${goal}, with ${this.#submitted} records per producer`, ...states].join('\n')
    }
    const check = () => {
      for (const { name, exit, stderr } of this.programs)
        if (exit !== null) throw new Error(`${name} exited with ${exit} before ${goal}:\n${stderr}`)
      return this.programs.every(isDone) || undefined
    }
    await eventually(describe, check, timeoutMs)
  }
}
