/** xterm's control sequences: alternate screen on, cursor off, line wrap off. */
const open = '\u001b[?1049h\u001b[?25l\u001b[?7l'
const close = '\u001b[?7h\u001b[?25h\u001b[?1049l'
const home = '\u001b[H'
const clearLine = '\u001b[K'
const clearBelow = '\u001b[J'

/** The terminal's alternate screen. Disposing it restores the previous contents. */
export class LiveScreen implements Disposable {
  readonly #restore = () => process.stdout.write(close)

  constructor() {
    process.stdout.write(open)
    process.on('exit', this.#restore)
  }

  get rows(): number {
    return process.stdout.rows || 24
  }

  get columns(): number {
    return process.stdout.columns || 80
  }

  /** Draws `footer` on the last row. */
  draw(lines: readonly string[], footer: string): void {
    const padding = Array<string>(Math.max(0, this.rows - 1 - lines.length)).fill('')
    const all = [...lines, ...padding, footer]
    process.stdout.write(`${home}${all.join(`${clearLine}\r\n`)}${clearLine}${clearBelow}`)
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#restore)
    this.#restore()
  }
}
