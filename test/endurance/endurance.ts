/** Keeps a secured cluster with all services under a checked load, while its processes restart. */
import { setMaxListeners } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '@naru/client'
import { clientWorkloads } from './client-workloads.ts'
import { type Deployment, deploy, type Hosts, type Server } from './deployment.ts'
import { Ledger } from './ledger.ts'
import { type Sample, takeSample } from './levels.ts'
import { serviceWorkloads } from './service-workloads.ts'
import { createTopic, type Environment, type TopicOptions, type Workload } from './workload.ts'

export interface EnduranceOptions {
  /** Receives the data and the logs of all processes. */
  readonly directory: string
  readonly hosts: Hosts
  readonly durationMs: number
  readonly faultIntervalMs: number
  readonly log: (line: string) => void
}

export interface EnduranceResult {
  readonly violations: readonly string[]
  /** Of the broker that stayed up. */
  readonly samples: readonly Sample[]
}

/** A record that takes longer counts as lost, even if a later fault happens to release it. */
const deliveryTimeoutMs = 240_000
const sampleIntervalMs = 30_000
/** Longer than a broker's session, so that the cluster has to fail over. */
const downtimeMs = 15_000
const retryIntervalMs = 1000

export async function runEndurance(options: EnduranceOptions): Promise<EnduranceResult> {
  const { directory, hosts, durationMs, log } = options
  await using resources = new AsyncDisposableStack()
  const deployment = await deploy(directory, hosts, resources)
  const onError = (error: unknown) => log(`client: ${error}`)
  const client = await connect(deployment.bootstrap, { ...deployment.security, onError })
  resources.defer(() => client.destroy())
  const environment = { ...deployment, client, resources }
  const probe = await latencyProbe(environment, 'latency')
  // With the default, it would accept no writes while one of its two brokers is down.
  const configs = { 'min.insync.replicas': '1' }
  const control = await latencyProbe(environment, 'control', { replicas: [2, 3], configs })
  const workloads: Workload[] = [probe, control]
  for (const create of [...clientWorkloads, ...serviceWorkloads])
    workloads.push(...(await create(environment)))
  log(`Started ${workloads.length} workloads; broker 1 has the pid ${deployment.steady.pid}`)

  const signal = AbortSignal.timeout(durationMs)
  setMaxListeners(0, signal)
  const samples: Sample[] = []
  const sample = async () => {
    while (await pause(sampleIntervalMs, signal)) {
      const sample = await takeSample(deployment.steady, {
        measured: probe.takeLatencies(),
        control: control.takeLatencies(),
      })
      samples.push(sample)
      log(
        Object.entries(sample)
          .map(([key, value]) => `${key}=${value.toFixed(2)}`)
          .join(' '),
      )
    }
  }
  const [violations] = await Promise.all([
    Promise.all(workloads.map((workload) => runWorkload(workload, signal, log))),
    injectFaults(deployment, options, signal),
    sample(),
  ])
  return { violations: [...violations.flat(), ...deployment.crashes], samples }
}

interface LatencyProbe extends Workload {
  /** The milliseconds until each write was acknowledged, since the previous call. */
  takeLatencies(): number[]
}

/** Writes single records to a new topic. */
async function latencyProbe(
  { client }: Environment,
  name: string,
  options?: TopicOptions,
): Promise<LatencyProbe> {
  const topic = await createTopic(client, name, options)
  const latenciesMs: number[] = []
  return {
    name: `${name} probe`,
    takeLatencies: () => latenciesMs.splice(0),
    guarantee: 'exactly-once',
    pace: { records: 1, intervalMs: 150 },
    read: topic.read,
    async write(ids) {
      const startMs = performance.now()
      await topic.write(ids)
      latenciesMs.push(performance.now() - startMs)
    },
  }
}

/** Writes until `endOfLoad`, and reads until all has arrived or is overdue. Returns violations. */
async function runWorkload(
  workload: Workload,
  endOfLoad: AbortSignal,
  log: EnduranceOptions['log'],
): Promise<string[]> {
  const { name, guarantee, pace = { records: 10, intervalMs: 1000 }, write, read, serve } = workload
  const ledger = new Ledger(guarantee)
  const stop = new AbortController()
  const { signal } = stop
  let errors = 0
  const succeeds = (action: Promise<unknown>) =>
    action.then(
      () => true,
      (error) => {
        if (!signal.aborted) log(`${name}: error ${++errors}: ${error}`)
        return false
      },
    )
  const repeat = async (action: Workload['read'] | undefined) => {
    if (action === undefined) return
    do await succeeds(action(ledger, signal))
    while (await pause(retryIntervalMs, signal))
  }
  const writeAll = async () => {
    while (!signal.aborted && (await pause(pace.intervalMs, endOfLoad))) {
      const ids = ledger.issue(pace.records, performance.now())
      while (!(await succeeds(write(ids))) && (await pause(retryIntervalMs, signal)));
    }
  }
  const running = Promise.all([writeAll(), repeat(read), repeat(serve)])

  let longestWaitMs = 0
  while (ledger.violations.length === 0 && !(endOfLoad.aborted && !ledger.oldestPending)) {
    await delay(retryIntervalMs)
    const { id, issuedMs = performance.now() } = ledger.oldestPending ?? {}
    longestWaitMs = Math.max(longestWaitMs, performance.now() - issuedMs)
    if (longestWaitMs > deliveryTimeoutMs)
      ledger.violations.push(`${id} was not delivered within ${deliveryTimeoutMs} ms`)
  }
  // A count that is too high, or a duplicate, may still follow the last expected record.
  if (ledger.violations.length === 0) await delay(10_000)
  stop.abort()
  const { issued, duplicates, violations } = ledger
  log(
    `${name} (${guarantee}): ${violations.length === 0 ? 'ok' : `FAILED: ${violations[0]}`}; ` +
      `${issued} records, ${duplicates} duplicates, ${errors} errors, ` +
      `longest wait ${Math.round(longestWaitMs / 1000)} s`,
  )
  await running
  return violations.map((violation) => `${name}: ${violation}`)
}

/** Stops a broker and a service in turn, one process at a time. */
async function injectFaults(
  { otherBrokers, services }: Deployment,
  { faultIntervalMs, log }: EnduranceOptions,
  signal: AbortSignal,
): Promise<void> {
  const stops = new Map<Server, number>()
  for (let index = 0; await pause(faultIntervalMs, signal); index++) {
    const servers = index % 2 === 0 ? otherBrokers : services
    const server = servers[Math.floor(index / 2) % servers.length] as Server
    const count = stops.get(server) ?? 0
    stops.set(server, count + 1)
    const stopSignal = count % 2 === 0 ? 'SIGKILL' : 'SIGTERM'
    log(`Stopping ${server.name} with ${stopSignal}`)
    await server.stop(stopSignal)
    await delay(downtimeMs)
    await server.start()
  }
}

/** Resolves with false, possibly early, if the signal has aborted. */
function pause(durationMs: number, signal: AbortSignal): Promise<boolean> {
  return delay(durationMs, true, { signal }).catch(() => false)
}
