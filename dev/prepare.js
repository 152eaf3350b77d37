// npm's `prepare` script. It builds the package `naru` when npm installs it from a Git URL.
import { execFileSync } from 'node:child_process'
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'

// npm runs this script in every checkout too, but sets the variable only in a clone of its own.
const { _PACOTE_NO_PREPARE_: gitUrl, npm_config_global: isGlobal, ...env } = process.env
if (gitUrl === undefined) process.exit()

await import('./check-platform.js')
if (isGlobal === 'true') repairGlobalInstallation()
const { buildProduct } = await import('./release/product.ts')
await buildProduct('.')

/**
 * Before version 12, npm passes `--global` on to the installation of the clone's dependencies. That
 * installs none, and replaces the package's new directory with a link to the clone (npm/cli#3692).
 * Meanwhile npm must unpack nothing else into that directory, which `bundleDependencies` ensures.
 */
function repairGlobalInstallation() {
  const target = join(env['npm_config_global_prefix'] ?? '', 'lib/node_modules/naru')
  const isLink = existsSync(target) && lstatSync(target).isSymbolicLink()
  if (isLink && realpathSync(target) === realpathSync('.')) {
    unlinkSync(target)
    mkdirSync(target)
  }
  execFileSync('dev/install', { env, stdio: 'inherit' })
}
