// Preloaded through NODE_OPTIONS. Redirects the entry points of the CLI to the bundle of setup.ts.
// Plain CommonJS, because every Node process of a test loads it, whatever its version.
const { registerHooks } = require('node:module')
const { workerData } = require('node:worker_threads')

const manifest = process.env.TEST_BUNDLE
// A test that preloads a module of its own may observe or replace single source files.
const hasOwnPreload = process.execArgv.some((flag) => flag.startsWith('--import'))

if (manifest !== undefined && !hasOwnPreload) {
  const { executable, modules } = JSON.parse(manifest)
  if (process.argv[1] === executable || workerData?.workerUrl in modules) {
    registerHooks?.({
      load(url, context, nextLoad) {
        if (!(url in modules)) return nextLoad(url, context)
        const source = `export * from ${JSON.stringify(modules[url])}`
        return { format: 'module', source, shortCircuit: true }
      },
    })
  }
}
