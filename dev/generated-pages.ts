import { metricsPage } from '@naru/metrics'
import { errorsPage } from '@naru/model'
import { protocolPage } from '@naru/protocol'
import { functionsPage } from '@naru/sql'
import { fileSchema } from '../packages/apps/cli/src/apply/file/file-schema.ts'
import { configPage, internalConfigPage } from './config-page.ts'

/** By their path below `docs`. */
export function generatedPages(): Record<string, string> {
  return {
    'internals/INTERNAL-CONFIG.md': internalConfigPage(),
    'reference/CONFIG.md': configPage(),
    'reference/ERRORS.md': errorsPage(),
    'reference/METRICS.md': metricsPage(),
    'reference/PROTOCOL.md': protocolPage(),
    'reference/resource-file.schema.json': `${JSON.stringify(fileSchema, undefined, 2)}\n`,
    'reference/SQL-FUNCTIONS.md': functionsPage(),
  }
}
