import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '../../../..')

/**
 * In a checkout, installs the large dependencies that `npm start` omits: the connectors' drivers,
 * DuckDB and the AWS SDK. Call it before they are first imported, because Node caches a failed
 * resolution. Elsewhere, or if the installation fails, the import reports the missing package.
 */
export function installOptionalPackages(): void {
  const isCheckout = import.meta.filename.endsWith('.ts') && existsSync(join(root, 'dev/install'))
  if (!isCheckout || existsSync(join(root, 'node_modules/.bin/vitest'))) return
  spawnSync('dev/install', { cwd: root, stdio: ['ignore', 'ignore', 'inherit'] })
}
