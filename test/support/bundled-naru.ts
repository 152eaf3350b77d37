/** The entry point of the bundle that `bundle.ts` builds. */
const flags = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ')
// Tests preload hooks that observe or replace single modules.
const hasHooks = flags.includes('--import')
// Connect loads its plugins by name, and must share their copy of each library.
const hasPlugins = process.argv.includes('connect')

if (hasHooks || hasPlugins)
  await import(`${import.meta.dirname}/../../packages/apps/cli/src/main.ts`)
else await import('../../packages/apps/cli/src/main.ts')
