const logIntervalMs = 10_000

/** The progress of a command on stderr: one updating line, or else a line at intervals. */
export class ProgressLine implements Disposable {
  #loggedAtMs = performance.now()

  show(line: string): void {
    const { stderr } = process
    if (stderr.isTTY) stderr.write(`\r${line.slice(0, (stderr.columns || 80) - 1)}\x1b[K`)
    else if (performance.now() - this.#loggedAtMs >= logIntervalMs) {
      this.#loggedAtMs = performance.now()
      stderr.write(`${line}\n`)
    }
  }

  [Symbol.dispose](): void {
    if (process.stderr.isTTY) process.stderr.write('\r\x1b[K')
  }
}
