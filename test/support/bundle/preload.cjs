// Preloaded through NODE_OPTIONS. Redirects the CLI, its threads and its sandboxes to the bundle of
// setup.ts. Plain CommonJS, because every Node process of a test loads it.
const { registerHooks } = require('node:module')
const { workerData } = require('node:worker_threads')

function redirect(modules) {
  registerHooks({
    load(url, context, nextLoad) {
      if (!(url in modules)) return nextLoad(url, context)
      const source = `export * from ${JSON.stringify(modules[url])}`
      return { format: 'module', source, shortCircuit: true }
    },
  })
}

const manifest = process.env.TEST_BUNDLE
// A test that preloads a module of its own may observe or replace single source files.
const hasOwnPreload = process.execArgv.some((flag) => flag.startsWith('--import'))

if (manifest !== undefined && !hasOwnPreload) {
  const { executable, modules } = JSON.parse(manifest)
  const [, script = '', sandboxed] = process.argv
  const entryPoint = workerData?.workerUrl ?? workerData ?? sandboxed
  if (script === executable || Object.keys(modules).includes(entryPoint)) redirect(modules)
  else if (script.endsWith('.ts')) require('../quick-imports.ts')
}
