import { Gauge, type Registry } from 'prom-client'

/** Adds a gauge that is read on each scrape. */
export function addGauge(metrics: Registry, name: string, help: string, read: () => number): void {
  const gauge: Gauge = new Gauge({
    name,
    help,
    registers: [metrics],
    collect: () => gauge.set(read()),
  })
}
