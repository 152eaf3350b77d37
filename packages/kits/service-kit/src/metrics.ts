import { Counter, Gauge, type Registry } from 'prom-client'

/** Adds a gauge that is read on each scrape. */
export function addGauge(metrics: Registry, name: string, help: string, read: () => number): void {
  const gauge: Gauge = new Gauge({
    name,
    help,
    registers: [metrics],
    collect: () => gauge.set(read()),
  })
}

/** Adds a gauge whose series are replaced on each scrape. `labels` follow `labelNames`. */
export function addLabeledGauge(
  metrics: Registry,
  options: { readonly name: string; readonly help: string; readonly labelNames: readonly string[] },
  read: () => Iterable<{ readonly labels: readonly string[]; readonly value: number }>,
): void {
  const gauge: Gauge = new Gauge({
    ...options,
    registers: [metrics],
    collect() {
      gauge.reset()
      for (const { labels, value } of read()) gauge.labels(...labels).set(value)
    },
  })
}

/** Adds a counter whose total is read on each scrape. `name` ends in `_total`. */
export function addCounter(
  metrics: Registry,
  name: string,
  help: string,
  read: () => number,
): void {
  const counter: Counter = new Counter({
    name,
    help,
    registers: [metrics],
    collect() {
      counter.reset()
      counter.inc(read())
    },
  })
}
