import { metricsPage } from '@naru/metrics'
import { errorsPage } from '@naru/model'
import { protocolPage } from '@naru/protocol'
import { functionsPage } from '@naru/sql'
import { fileSchema } from '../packages/apps/cli/src/apply/file/file-schema.ts'
import { configPage } from './config-page.ts'

export function generatedPages(): Record<string, string> {
  return {
    'CONFIG.md': configPage(),
    'ERRORS.md': errorsPage(),
    'METRICS.md': metricsPage(),
    'PROTOCOL.md': protocolPage(),
    'resource-file.schema.json': `${JSON.stringify(fileSchema, undefined, 2)}\n`,
    'SQL-FUNCTIONS.md': functionsPage(),
  }
}
