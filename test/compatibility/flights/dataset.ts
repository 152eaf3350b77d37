/** 20,000 US flights of early 2001 and their airports, from the files of `vega-datasets`. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { run } from '../../support/run.ts'

export const weekMs = 7 * 86_400_000

export interface Flight {
  readonly id: number
  readonly time: number
  readonly delay: number
  readonly origin: string
  readonly destination: string
}

export interface Airport {
  readonly iata: string
  readonly state: string
}

/** A pair of states. */
export interface Route {
  readonly from: string
  readonly to: string
}

export async function loadDataset(): Promise<{ flights: Flight[]; airports: Airport[] }> {
  const project = import.meta.dirname
  const flags = ['--no-save', '--ignore-scripts', '--no-audit', '--prefer-offline']
  await run('npm', ['install', '--prefix', project, ...flags], { timeoutMs: 300_000 })
  const read = (file: string) =>
    readFileSync(join(project, 'node_modules/vega-datasets/data', file), 'utf8')
  const rows: (Flight & { date: string })[] = JSON.parse(read('flights-20k.json'))
  return {
    flights: rows.map((row, id) => ({ ...row, id, time: Date.parse(`${row.date} UTC`) })),
    airports: createRequire(import.meta.url)('d3-dsv').csvParse(read('airports.csv')),
  }
}
