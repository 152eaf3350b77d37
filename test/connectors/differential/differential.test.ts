import { beforeAll, expect, it, vi } from 'vitest'
import { isExtended, roundCount, seed } from '../../support/run-length.ts'
import { installPyIceberg } from '../lake.ts'
import { installMongoDb } from '../servers/mongodb.ts'
import { installMySql } from '../servers/mysql.ts'
import { installPostgres } from '../servers/postgres.ts'
import { installSeaweedFs } from '../servers/seaweedfs.ts'
import { describeFailure, runRound } from './round.ts'
import { seedsPerRound } from './settings.ts'
import { Servers, targetsBySource } from './subjects.ts'

const installers = [
  installMongoDb,
  installMySql,
  installPostgres,
  installSeaweedFs,
  installPyIceberg,
]

beforeAll(() => Promise.all(installers.map((install) => install())))

/** A short round can exceed the usual timeout on a busy machine. */
vi.setConfig({ testTimeout: isExtended ? 1_800_000 : 600_000 })

it(`copies and snapshots of generated tables equal their sources (seed ${seed})`, async () => {
  const length = Math.min(roundCount({ short: 6, extended: seedsPerRound }), seedsPerRound)
  await using resources = new AsyncDisposableStack()
  const servers = resources.use(new Servers())
  const starting = Object.keys(targetsBySource).map(async (source) =>
    resources.use(await servers.createSubject(source, seed)),
  )
  await Promise.allSettled(starting)
  const first = seed - (seed % seedsPerRound)
  const seeds = Array.from({ length }, (_, index) => first + ((seed + index) % seedsPerRound))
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
