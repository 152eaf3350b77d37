/** Control over the wall clocks of a test cluster's brokers. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ClusterBroker } from './cluster-broker.ts'
import { eventually } from './eventually.ts'

export const dayMs = 86_400_000

/** Polls the file `skew` beside it, and confirms each value in `skew.applied`. */
const preload = `
const fs = require('node:fs')
const { now } = Date
let skew
function poll() {
  const next = fs.readFileSync(__dirname + '/skew', 'utf8')
  if (next !== skew) fs.writeFileSync(__dirname + '/skew.applied', next)
  skew = next
}
if (require('node:worker_threads').isMainThread) {
  poll()
  setInterval(poll, 20).unref()
  Date.now = () => now() + Number(skew)
}
`

/** Takes effect at the broker's next startup. */
export function controlClock(broker: ClusterBroker, skewMs = 0): void {
  mkdirSync(broker.directory, { recursive: true })
  const file = join(broker.directory, 'clock.cjs')
  writeFileSync(file, preload)
  writeFileSync(join(broker.directory, 'skew'), `${skewMs}`)
  broker.wrapper = ['sh', '-c', 'NODE_OPTIONS="$NODE_OPTIONS --require=$0" exec "$@"', file]
}

/** Resolves once the running broker's clock has jumped. */
export async function setSkew(broker: ClusterBroker, skewMs: number): Promise<void> {
  const file = join(broker.directory, 'skew')
  writeFileSync(`${file}.next`, `${skewMs}`)
  renameSync(`${file}.next`, file)
  const applied = `${file}.applied`
  const hasJumped = () => existsSync(applied) && readFileSync(applied, 'utf8') === `${skewMs}`
  await eventually(`the clock of broker ${broker.id} jumps`, () => hasJumped() || undefined)
}
