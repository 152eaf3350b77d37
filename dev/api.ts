// Usage: npm run api
// Updates the reports in api/. The packaging test fails if they differ from the declarations.
import { mkdirSync, mkdtempDisposableSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { apiReports } from './release/api-report.ts'
import { buildPackages } from './release/build.ts'
import { root } from './release/workspaces.ts'

using staging = mkdtempDisposableSync(join(tmpdir(), 'naru-api-'))
const reports = apiReports(await buildPackages(staging.path), staging.path)
rmSync(join(root, 'api'), { recursive: true, force: true })
mkdirSync(join(root, 'api'))
for (const [path, report] of reports) writeFileSync(join(root, path), report)
