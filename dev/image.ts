// Usage: node dev/image.ts DIRECTORY
// Writes the application directory of the container image, and prints the system libraries that it
// needs. deploy/Dockerfile runs it.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { buildPackages } from './release/build.ts'
import { assembleImage, systemLibraries } from './release/image.ts'

const [target] = process.argv.slice(2)
if (target === undefined) throw new Error('Usage: node dev/image.ts DIRECTORY')
using staging = mkdtempDisposableSync(join(tmpdir(), 'naru-image-'))
assembleImage(await buildPackages(staging.path), resolve(target))
console.log(systemLibraries(target).join('\n'))
