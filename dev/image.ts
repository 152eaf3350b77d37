// Usage: node dev/image.ts INSTALLATION CPU DIRECTORY
// Writes the application directories of the container images to DIRECTORY/default and
// DIRECTORY/dev. Third-party packages come from INSTALLATION, where `npm ci --cpu CPU` has run.
// deploy/Dockerfile runs it.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { buildPackages } from './release/build.ts'
import { assembleDevImage, assembleImage } from './release/image.ts'

const [directory, cpu, target] = process.argv.slice(2)
if (directory === undefined || cpu === undefined || target === undefined) {
  throw new Error('Usage: node dev/image.ts INSTALLATION CPU DIRECTORY')
}
using staging = mkdtempDisposableSync(join(tmpdir(), 'naru-image-'))
const packages = await buildPackages(staging.path)
const installation = { directory: resolve(directory), cpu }
assembleImage(packages, resolve(target, 'default'), installation)
assembleDevImage(packages, resolve(target, 'dev'), installation)
