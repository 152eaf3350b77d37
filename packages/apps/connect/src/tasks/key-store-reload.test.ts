import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { batchApi } from '@naru/client/internal'
import { systemClock } from '@naru/platform'
import { issueCertificate } from '@naru/platform/tls'
import { expect, it, vi } from 'vitest'
import { testPlanner } from '../testing/planner.ts'
import { SourceMarks } from './source-marks.ts'
import { Supervisor } from './supervisor.ts'
import type { TaskHost } from './task.ts'

it('restarts a task for a renewed key store, but not for a corrupt one', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-connect-'))
  const path = join(directory.path, 'keystore.pem')
  const { key, cert } = issueCertificate({ commonName: 'first' })
  writeFileSync(path, key + cert)
  const config = {
    name: 'a',
    'connector.class': 'TestSource',
    'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
  }
  const plan = await testPlanner().plan(config)
  const counts = { starts: 0, checks: 0 }
  async function* read({ signal }: { signal: AbortSignal }) {
    counts.starts++
    if (!signal.aborted) await once(signal, 'abort')
    yield* []
  }
  const stores = { 'ssl.keystore.location': path, 'ssl.truststore.location': '' }
  const resolved = async () => {}
  const producer = { flush: resolved, ready: resolved, [Symbol.asyncDispose]: resolved }
  using _ = vi.spyOn(SourceMarks, 'open').mockResolvedValue({ records() {} } as never)
  const setTimer: typeof systemClock.setTimer = (delayMs, callback) => {
    if (delayMs === 5) counts.checks++
    return systemClock.setTimer(delayMs, callback)
  }
  const host = {
    clock: { ...systemClock, setTimer },
    logger: silentLogger,
    config: {
      'task.shutdown.graceful.timeout.ms': 60_000,
      'config.providers.reload.interval.ms': 5,
      'offset.flush.interval.ms': 60_000,
      'file.allowed.paths': [directory.path],
    },
    planner: {
      plan: async () => ({
        ...plan,
        config: stores,
        connector: { ...plan.connector, read },
        topicCreation: {},
      }),
    },
    openClient: async () => ({
      producer: () => producer,
      destroy: resolved,
      [batchApi]: { historyGuard() {} },
    }),
    offsets: {
      of: async () => ({ records: () => [], copy: resolved, list: () => [], catchUp: resolved }),
    },
    fenceZombies: resolved,
    onRecords() {},
  } as unknown as TaskHost
  const spec = { connector: 'a', id: 0, taskCount: 1, version: 0, config }
  const supervisor = new Supervisor(host, spec, () => {})
  const poll = { timeout: 20_000, interval: 5 }
  await expect.poll(() => counts.starts, poll).toBe(1)
  writeFileSync(path, 'corrupt')
  const { checks } = counts
  await expect.poll(() => counts.checks, poll).toBeGreaterThan(checks + 2)
  expect(counts.starts).toBe(1)
  writeFileSync(path, key + issueCertificate({ commonName: 'second', key }).cert)
  await expect.poll(() => counts.starts, poll).toBe(2)
  await supervisor.stop()
})
