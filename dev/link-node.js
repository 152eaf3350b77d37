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
const bin = new URL('../node_modules/.bin/', import.meta.url)
const temporary = new URL(`node.${process.pid}`, bin)
mkdirSync(bin, { recursive: true })
symlinkSync(realpathSync(path), temporary)
// The rename is atomic, so a concurrent command never finds the link missing.
renameSync(temporary, new URL('node', bin))
writeFileSync(new URL('../.linked-node', bin), `v${version}\n`)
