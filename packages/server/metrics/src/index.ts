export { BrokerMetrics } from './broker-metrics.ts'
export { metricsPage } from './metrics-page.ts'
