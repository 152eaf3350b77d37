import { Gauge } from 'prom-client'
import type { ProxyContext } from './context.ts'

export function addGauge(
  { metrics }: ProxyContext,
  name: string,
  help: string,
  read: () => number,
): void {
  const gauge: Gauge = new Gauge({
    name: `naru_rest_${name}`,
    help,
    registers: [metrics],
    collect: () => gauge.set(read()),
  })
}
