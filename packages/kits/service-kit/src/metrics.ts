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

/** Adds a gauge whose series are read on each scrape. Values with equal labels are summed. */
export function addLabeledGauge<Label extends string>(
  metrics: Registry,
  name: string,
  help: string,
  labelNames: readonly Label[],
  read: () => Iterable<readonly [Record<Label, string>, number]>,
): void {
  const gauge: Gauge = new Gauge<string>({
    name,
    help,
    labelNames,
    registers: [metrics],
    collect() {
      gauge.reset()
      for (const [labels, value] of read()) gauge.inc(labels, value)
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

/** Adds a counter whose series are read on each scrape. `name` ends in `_total`. */
export const addLabeledCounter: typeof addLabeledGauge = (
  metrics,
  name,
  help,
  labelNames,
  read,
) => {
  const counter: Counter = new Counter<string>({
    name,
    help,
    labelNames,
    registers: [metrics],
    collect() {
      counter.reset()
      for (const [labels, value] of read()) counter.inc(labels, value)
    },
  })
}
