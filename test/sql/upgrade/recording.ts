/** What a release has left in the cluster, and how another starts from there. */
import { readFileSync, writeFileSync } from 'node:fs'
import { deserialize, serialize } from 'node:v8'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'
import * as serdes from '@naru/serdes'
import * as sql from '@naru/sql'
import * as streams from '@naru/streams'
import {
  type ClusterState,
  TaskSimulator,
} from '../../../packages/sdk/streams/src/testing/task-simulator.ts'
import { CaseRegistry } from '../../../packages/tools/conformance/src/sql/registry.ts'

/** The packages of one release. */
export interface Version {
  readonly sql: typeof sql
  readonly streams: typeof streams
  readonly serdes: typeof serdes
  readonly TaskSimulator: typeof TaskSimulator
}

export const current: Version = { sql, streams, serdes, TaskSimulator }

/** The baseline commit has state version 3, commit 3ba5e85d3 has 4, and 10996fde5 has 5. */
export type Release = 'baseline' | `version-${number}`

/** Whether a release kept state in the tasks of its inputs. */
export const keptStateInPlace = (release: Release) => ['baseline', 'version-4'].includes(release)

export interface Recording extends ClusterState {
  readonly title: string
  /** The JSON of each command. A Streams application has none. */
  readonly commands: readonly string[]
  /** The URL and body of each request that has registered a schema. */
  readonly schemas?: readonly (readonly [string, string])[]
  /** The kind and window size of each changelog's store, which the manifest checks. */
  readonly stores: Readonly<Record<string, string>>
  readonly repartitionTopics?: readonly string[]
}

const pathOf = (name: string) => new URL(`${name}.v8.br`, import.meta.url)

export const readRecordings = <T extends Recording>(name: string): T[] =>
  deserialize(brotliDecompressSync(readFileSync(pathOf(name))))

export const writeRecordings = (name: string, recordings: readonly Recording[]) =>
  writeFileSync(pathOf(name), brotliCompressSync(serialize(recordings)))

export const catalogOf = ({ sql }: Version, commands: readonly string[]) =>
  commands.reduce((before, text) => sql.applyCommand(before, JSON.parse(text)), sql.emptyCatalog)

/** A schema registry that has the `recorded` schemas, and lists them and later ones. */
export async function openRegistry({ serdes }: Version, recorded: Recording['schemas'] = []) {
  const registry = new CaseRegistry()
  const schemas = [...recorded]
  for (const [url, body] of recorded) await registry.fetch(url, { method: 'POST', body })
  const client = new serdes.SchemaRegistryClient({
    urls: 'http://registry',
    fetch(url, init) {
      if (init.method === 'POST' && url.includes('/subjects/')) schemas.push([url, `${init.body}`])
      return registry.fetch(url, init)
    },
  })
  return { client, schemas }
}

export type Registry = Awaited<ReturnType<typeof openRegistry>>

/** The stores and internal topics of applications, with the names that the simulator gives them. */
export function layoutOf(topologies: readonly streams.Topology[]) {
  const plans = topologies.map((topology, index) => topology.plan(`test${index || ''}`))
  const stores = plans
    .flatMap(({ subtopologies }) => subtopologies)
    .flatMap(({ stores }) => stores)
    .map((store) => [store.topic, `${store.kind} ${store.windowSizeMs}`] as const)
  return {
    stores: Object.fromEntries(stores),
    repartitionTopics: plans.flatMap((plan) => [...plan.repartitionTopics.keys()]).sort(),
  }
}
