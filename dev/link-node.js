// Links node_modules/.bin/node to a Node that runs the sources. `npm run` and `npx` put that
// directory first on the PATH. npm calls this script whenever it has changed node_modules, and
// dev/install whenever the link no longer leads to the recorded version.
import { mkdirSync, realpathSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { findServerNode } from '../packages/kits/launcher/src/processes/server-node.js'

// On Windows a checkout serves only as a client, and creating a link needs a privilege.
if (process.platform === 'win32') process.exit()

const { path, version } = await findServerNode().catch((error) => {
  console.error(`✗ ${error.message}`)
  process.exit(1)
})
const modules = new URL('../node_modules/', import.meta.url)
// The first path is that of the npm package `node`, so a script that compares commits finds the
// runtime in the same place as in a checkout of the baseline.
for (const name of ['node/bin/node', '.bin/node']) {
  const temporary = new URL(`${name}.${process.pid}`, modules)
  mkdirSync(new URL('.', temporary), { recursive: true })
  symlinkSync(realpathSync(path), temporary)
  // The rename is atomic, so a concurrent command never finds the link missing.
  renameSync(temporary, new URL(name, modules))
}
writeFileSync(new URL('.linked-node', modules), `v${version}\n`)
