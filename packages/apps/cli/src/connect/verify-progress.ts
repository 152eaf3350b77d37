import { pluralize } from '@naru/base'
import { escapeLine } from '@naru/cli-kit'
import type { Progress } from '@naru/connect'

const barWidth = 20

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
