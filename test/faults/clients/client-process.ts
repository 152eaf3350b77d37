/** A client subprocess that reports its operations on stdout, one per line. */
import { type ChildProcess, spawn } from 'node:child_process'

export class ClientProcess {
  readonly #child: ChildProcess
  readonly #exited: Promise<void>
  readonly #firstOutput = Promise.withResolvers<void>()
  #stderr = ''

  /** An incomplete final line is discarded. */
  constructor(program: string, args: readonly string[], onLine: (line: string) => void) {
    const child = spawn(program, args, { stdio: 'pipe' })
    this.#child = child
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = `${this.#stderr}${text}`.slice(-4_000)
    })
    let partialLine = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      const lines = `${partialLine}${text}`.split('\n')
      partialLine = lines.pop() ?? ''
      for (const line of lines) onLine(line)
      if (lines.length > 0) this.#firstOutput.resolve()
    })
    const kill = () => child.kill('SIGKILL')
    process.once('exit', kill)
    this.#exited = new Promise((resolve) => {
      child.once('close', () => {
        process.off('exit', kill)
        resolve()
      })
    })
  }

  /** Resolves on the first line of output, or on exit. */
  get firstOutput(): Promise<void> {
    return Promise.race([this.#firstOutput.promise, this.#exited])
  }

  /** Resolves once the process has exited and all of its output has been handled. */
  get exited(): Promise<void> {
    return this.#exited
  }

  /** The tail of stderr. */
  get stderr(): string {
    return this.#stderr
  }

  /** Closes stdin, which makes the client shut down gracefully. */
  finish(): Promise<void> {
    this.#child.stdin?.end()
    return this.#exited
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal)
  }

  kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    return this.#exited
  }
}
