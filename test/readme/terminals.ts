/** The terminals of a reader: for the cluster, for a running client, and for everything else. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { stripVTControlCharacters } from 'node:util'

export interface TerminalOptions {
  readonly cwd: string
  readonly env: NodeJS.ProcessEnv
}

/** The characters of output that an error quotes. */
const maxReported = 30_000

class Terminal {
  protected readonly child: ChildProcessWithoutNullStreams
  protected readonly closed: Promise<unknown[]>
  #unread = ''

  constructor(program: string, args: readonly string[], options: TerminalOptions) {
    this.child = spawn(program, args, { ...options, detached: true })
    this.closed = once(this.child, 'close')
    this.child.stdin.on('error', () => {})
    for (const stream of [this.child.stdout, this.child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => (this.#unread += text))
  }

  /** The end of the output since the last match of `readUntil`. */
  get unread(): string {
    return plain(this.#unread).slice(-maxReported)
  }

  /** Returns the output up to the end of `marker`. Rejects if the process exits first. */
  async readUntil(marker: string): Promise<string> {
    while (!this.#unread.includes(marker)) {
      const isOpen = await Promise.race([
        once(this.child.stdout, 'data'),
        this.closed.then(() => false),
      ])
      if (!isOpen) throw new Error(`The process exited before it printed "${marker}"`)
    }
    const end = this.#unread.indexOf(marker) + marker.length
    const text = this.#unread.slice(0, end)
    this.#unread = this.#unread.slice(end)
    return plain(text)
  }

  /** Hangs up, as closing a terminal's window does. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { pid, exitCode, signalCode } = this.child
    if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, 'SIGTERM')
    await this.closed
  }
}

/** One shell for all commands, so that `cd` and `export` last. */
export class Shell extends Terminal {
  constructor(options: TerminalOptions) {
    super('bash', ['--norc', '-o', 'pipefail'], options)
  }

  /** Returns the exit status, and stdout and stderr together. */
  async run(command: string): Promise<{ status: number; output: string }> {
    const marker = randomUUID()
    this.child.stdin.write(`{ ${command}\n} < /dev/null 2>&1; echo "${marker}$?"\n`)
    const output = (await this.readUntil(marker)).slice(0, -marker.length)
    return { status: Number(await this.readUntil('\n')), output }
  }
}

/** A command that keeps running while the reader takes the next steps. */
export class Job extends Terminal {
  constructor(command: string, options: TerminalOptions) {
    super('sh', ['-c', command], options)
  }

  /** Waits for the exit, and returns its status. */
  async status(): Promise<unknown> {
    return (await this.closed)[0]
  }
}

/** `npm start` on a pseudo-terminal. */
export class Launcher extends Terminal {
  constructor(command: string, options: TerminalOptions) {
    super('script', ['-qec', `exec ${command}`, '/dev/null'], options)
  }

  press(key: string): void {
    this.child.stdin.write(key)
  }

  /** Returns the exit status. */
  async quit(): Promise<unknown> {
    this.press('q')
    return (await this.closed)[0]
  }
}

function plain(text: string): string {
  return stripVTControlCharacters(text).replaceAll('\r', '')
}
