/** Sample data: 20,000 US flights of early 2001 and their airports, from npm's `vega-datasets`. */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { Failure, messageOf } from '@naru/cli-kit'
import { createTemporaryDirectory } from '@naru/launcher'

export interface Flight {
  /** The position in the order of departures, from 0. */
  readonly id: number
  /** The departure on the origin's local clock, as epoch milliseconds in UTC. */
  readonly time: number
  /** The arrival delay in minutes; negative if early. */
  readonly delay: number
  /** In miles. */
  readonly distance: number
  readonly origin: string
  readonly destination: string
}

export interface Airport {
  readonly iata: string
  readonly city: string
  readonly state: string
}

export interface FlightData {
  readonly flights: Flight[]
  readonly airports: Airport[]
}

/** Not a dependency, because it unpacks to 42 MB. */
const dataPackage = 'vega-datasets@3.3.1'
const csvPackage = 'd3-dsv@3.0.2'

/** The first call downloads the data with npm, and keeps 2 MB of it in `$XDG_CACHE_HOME/naru`. */
export async function loadFlights(): Promise<FlightData> {
  const cache = process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache')
  const file = join(cache, 'naru', `flights-${dataPackage}.json`)
  if (!existsSync(file)) {
    const data = await download()
    mkdirSync(dirname(file), { recursive: true })
    // Another process may be reading the cache.
    const partial = `${file}.${process.pid}`
    writeFileSync(partial, JSON.stringify(data))
    renameSync(partial, file)
  }
  return JSON.parse(readFileSync(file, 'utf8'))
}

async function download(): Promise<FlightData> {
  process.stderr.write(`Downloading ${dataPackage} (once)\n`)
  await using directory = await createTemporaryDirectory('naru-flights-')
  const flags = [`--prefix=${directory.path}`, '--ignore-scripts', '--no-audit', '--prefer-offline']
  await promisify(execFile)('npm', ['install', ...flags, dataPackage, csvPackage]).catch(
    (cause) => {
      const message = `Cannot download ${dataPackage}: ${messageOf(cause).trim()}`
      throw new Failure('DEMO_SETUP_FAILED', message, { cause })
    },
  )
  // The package's own loader would fetch these files from a CDN.
  const read = (file: string) =>
    readFileSync(join(directory.path, 'node_modules/vega-datasets/data', file), 'utf8')
  const { csvParse } = createRequire(join(directory.path, '/'))('d3-dsv')
  const rows: (Flight & { date: string })[] = JSON.parse(read('flights-20k.json'))
  return {
    flights: rows.map(({ date, ...row }, id) => ({ ...row, id, time: Date.parse(`${date} UTC`) })),
    airports: csvParse(read('airports.csv'), ({ iata, city, state }: Airport) => ({
      iata,
      city,
      state,
    })),
  }
}
