/** The metrics that brokers and services share. A separate entry point, as it loads prom-client. */
import type { Clock, Timer } from '@naru/base'
import { collectDefaultMetrics, Histogram, type Registry } from 'prom-client'

const sampleIntervalMs = 100
/**
 * `nodejs_active_*` are gauges named like counters. `nodejs_eventloop_lag_*` include the sampling
 * interval, and each scrape resets them, so that two scrapers hide stalls from each other.
 */
const unwanted = /^nodejs_(active_|eventloop_lag_)/
/** The sampling of `nodejs_eventloop_lag_*` cannot be turned off. */
const rarelyMs = 3_600_000

/** Adds CPU, memory, garbage collection and event-loop delay. Disposal stops the sampling. */
export function addProcessMetrics(registry: Registry, clock: Clock): Disposable {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: rarelyMs })
  for (const { name } of registry.getMetricsAsArray())
    if (unwanted.test(name)) registry.removeSingleMetric(name)
  const delays = new Histogram({
    name: 'naru_event_loop_delay_seconds',
    help: `How late a timer of ${sampleIntervalMs} ms fires.`,
    buckets: [0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10],
    registers: [registry],
  })
  const sample = (): Timer => {
    const dueMs = clock.monotonic() + sampleIntervalMs
    return clock.setTimer(sampleIntervalMs, () => {
      delays.observe(Math.max(0, clock.monotonic() - dueMs) / 1_000)
      timer = sample()
    })
  }
  let timer = sample()
  return { [Symbol.dispose]: () => timer.cancel() }
}
