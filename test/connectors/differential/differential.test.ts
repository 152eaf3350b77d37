import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { isExtended, roundCount, seed } from '../../support/run-length.ts'
import { installPyIceberg } from '../lake.ts'
import { installMongoDb } from '../servers/mongodb.ts'
import { installMySql } from '../servers/mysql.ts'
import { installPgBouncer } from '../servers/pgbouncer.ts'
import { installPostgres } from '../servers/postgres.ts'
import { installSeaweedFs } from '../servers/seaweedfs.ts'
import { runIncidents, sourcesByKind } from './incidents/incidents.ts'
import { describeFailure, runRound } from './round.ts'
import { seedsPerRound } from './settings.ts'
import { Servers, targetsBySource } from './subjects.ts'

const installers = [
  installMongoDb,
  installMySql,
  installPgBouncer,
  installPostgres,
  installSeaweedFs,
  installPyIceberg,
]

beforeAll(() => Promise.all(installers.map((install) => install())))

/** A short round can exceed the usual timeout on a busy machine. */
vi.setConfig({ testTimeout: isExtended ? 1_800_000 : 600_000 })

function seedsOf(counts: { short: number; extended: number }): number[] {
  const length = Math.min(roundCount(counts), seedsPerRound)
  const first = seed - (seed % seedsPerRound)
  return Array.from({ length }, (_, index) => first + ((seed + index) % seedsPerRound))
}

// The tests share the servers, and run at once because each mostly waits.
const servers = new Servers()
afterAll(() => servers[Symbol.asyncDispose]())

it.concurrent(`hidden columns, outboxes and failovers end well or fail visibly (seed ${seed})`, async () => {
  const options = { kinds: Object.keys(sourcesByKind), sources: ['postgres', 'mysql'] }
  const incidents = await runIncidents(servers, seedsOf({ short: 3, extended: 20 }), options)
  const failed = incidents.filter(({ failure }) => failure !== undefined)
  expect(failed.map((incident) => incident.describeFailure(true))).toEqual([])
  expect(incidents.some(({ outcome }) => outcome === 'equal')).toBe(true)
})

it.concurrent(`copies and snapshots of generated tables equal their sources (seed ${seed})`, async () => {
  await using resources = new AsyncDisposableStack()
  const starting = Object.keys(targetsBySource).map(async (source) =>
    resources.use(await servers.createSubject(source, seed)),
  )
  await Promise.allSettled(starting)
  const seeds = seedsOf({ short: 6, extended: seedsPerRound })
  const limits = { plants: 1, repairs: 1 }
  const copies = await runRound(await Promise.all(starting), seeds, { limits })
  const failed = copies.filter(({ failures }) => failures.length > 0)
  expect(failed.map((copy) => describeFailure(copy))).toEqual([])
  expect(copies.filter(({ stop }) => stop === undefined).length).toBeGreaterThan(
    copies.length * 0.8,
  )
  expect(copies.some(({ checks }) => checks > 0)).toBe(true)
  expect(copies.some(({ planted }) => planted > 0)).toBe(true)
})
