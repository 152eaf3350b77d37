import { pluralize } from '@naru/base'
import { escapeLine } from '@naru/cli-kit'
import type { Progress } from '@naru/connect'

const barWidth = 20
const logIntervalMs = 10_000

const phases: Readonly<Record<Progress['phase'], string>> = {
  waiting: 'waiting for the connectors to catch up',
  scanning: 'comparing checksums',
  locating: 'finding the keys',
  confirming: 'ruling out lag',
  repairing: 'repairing',
}

export function progressLine(progress: Progress): string {
  const { table, phase, rows, totalRows, tables, totalTables } = progress
  // The total is an estimate.
  const share = Math.min(rows / totalRows, 0.99)
  const bar = '█'.repeat(Math.floor(share * barWidth) || 0).padEnd(barWidth, '░')
  const items = [
    totalTables > 1 && table !== null && `${tables + 1}/${totalTables}`,
    totalRows > 0 && `${bar} ${Math.floor(share * 100)}%`,
    table !== null && `${escapeLine(table)}:`,
    phases[phase] + (phase === 'waiting' ? '' : `, ${pluralize(rows, 'row')}`),
  ]
  return items.filter(Boolean).join(' ')
}

/** The progress of `naru connect verify` on stderr: one updating line, or a line at intervals. */
export class VerifyProgress implements Disposable {
  #loggedAtMs = performance.now()

  show(progress: Progress): void {
    const { stderr } = process
    const line = progressLine(progress)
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
