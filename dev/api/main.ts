// Usage: npm run api
// Updates the reports in api/. Tests fail if they differ from the libraries.
import { mkdirSync, mkdtempDisposableSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildPackages } from '../release/build.ts'
import { root } from '../release/workspaces.ts'
import { clientReports } from './clients.ts'
import { apiReports } from './typescript.ts'

using staging = mkdtempDisposableSync(join(tmpdir(), 'naru-api-'))
const reports = [
  ...apiReports(await buildPackages(staging.path), staging.path),
  ...(await clientReports()),
]
rmSync(join(root, 'api'), { recursive: true, force: true })
mkdirSync(join(root, 'api'))
for (const [path, report] of reports) writeFileSync(join(root, path), report)
