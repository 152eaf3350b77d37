#!/usr/bin/env node
// CLI entry point. Plain JavaScript, so that an old Node gets as far as the check of its version.
import './check-node.js'
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import module from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

// Package managers install the command as node_modules/@naru/cli, as deep as a checkout has it.
const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..', '..', '..')
const isCheckout = existsSync(new URL('../src/main.ts', import.meta.url))

if (isCheckout && process.platform === 'win32') {
  // The installer is a shell script. After `npm ci`, the client's commands work without it.
  const isInstalled = existsSync(join(root, 'node_modules'))
  if (!isInstalled) await import(pathToFileURL(join(root, 'dev', 'check-platform.js')).href)
} else if (isCheckout && !process.connected) {
  // A forked server skips this check, which its launcher has made.
  const install = spawnSync(join(root, 'dev', 'install'), ['--runtime'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  if (install.error !== undefined) throw install.error
  if (install.status !== 0) process.exit(install.status ?? 1)
}

// The cache holds code, so it lies with the installed code, and not in Node's default directory
// under /tmp, which any user can create. Where it cannot be written, Node runs without it.
if (existsSync(join(root, 'node_modules', '@naru'))) {
  // Worker threads find the cache only through the environment.
  process.env.NODE_COMPILE_CACHE ??= join(root, 'node_modules', '.cache', 'node')
  module.enableCompileCache()
}

// If a project has both this package and `naru`, npm links either command. Only `naru` has all.
const product = join(root, 'node_modules', 'naru', 'dev', 'naru.js')
const isLinked = dirname(process.argv[1] ?? '') === join(root, 'node_modules', '.bin')

if (isCheckout) {
  const { registerCheckoutLoader } = await import('../src/checkout-loader.ts')
  registerCheckoutLoader(new URL('../../..', import.meta.url).href)
}
if (isLinked && existsSync(product)) await import(pathToFileURL(product).href)
// The release build rewrites the extension.
else await import('../src/main.ts')
