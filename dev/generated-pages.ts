import { metricsPage } from '@naru/metrics'
import { errorsPage } from '@naru/model'
import { protocolPage } from '@naru/protocol'
import { functionsPage } from '@naru/sql'
import { configPage } from './config-page.ts'

export function generatedPages(): Record<string, string> {
  return {
    'CONFIG.md': configPage(),
    'ERRORS.md': errorsPage(),
    'METRICS.md': metricsPage(),
    'PROTOCOL.md': protocolPage(),
    'SQL-FUNCTIONS.md': functionsPage(),
  }
}
