#!/usr/bin/env node
// CLI entry point. Plain JavaScript, so that an old Node version can parse it. A checkout then
// delegates to the Node that it has linked; an installed package reports the version it requires.
import { spawn, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import module from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..', '..', '..')
const linkedNode = join(root, 'node_modules', '.bin', 'node')
const isCheckout = existsSync(new URL('../src/main.ts', import.meta.url))
const isSupportedNode = Number.parseInt(process.versions.node, 10) >= 26

if (isCheckout && process.platform === 'win32') {
  // The installer is a shell script. After `npm ci`, the client's commands work without it.
  const isUsable = isSupportedNode && existsSync(join(root, 'node_modules'))
  if (!isUsable) await import(pathToFileURL(join(root, 'dev', 'check-platform.js')).href)
} else if (isCheckout && !process.connected) {
  // A forked server skips this check, which its launcher has made.
  const install = spawnSync(join(root, 'dev', 'install'), ['--runtime'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  if (install.error !== undefined) throw install.error
  if (install.status !== 0) process.exit(install.status ?? 1)
}

if (!isCheckout) {
  if (!isSupportedNode) {
    console.error(`✗ naru requires Node.js 26 or later, got ${process.versions.node}`)
    process.exit(1)
  }
  // Package managers install the command as node_modules/@naru/cli, as deep as a checkout has it.
  if (existsSync(join(root, 'node_modules', '@naru'))) enableCompileCache()
  // The release build rewrites the extension.
  await import('../src/main.ts')
} else if (isSupportedNode) {
  enableCompileCache()
  const { registerCheckoutLoader } = await import('../src/checkout-loader.ts')
  registerCheckoutLoader(new URL('../../..', import.meta.url).href)
  await import('../src/main.ts')
} else {
  const child = spawn(linkedNode, [fileURLToPath(import.meta.url), ...process.argv.slice(2)], {
    stdio: 'inherit',
    env: { ...process.env, _NARU_WRAPPER_PID: String(process.pid) },
  })
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal))
  child.on('exit', (code, signal) => {
    if (signal === null) process.exit(code ?? 1)
    process.removeAllListeners(signal)
    process.kill(process.pid, signal)
  })
}

/**
 * The cache holds code, so it lies with the installed code, and not in Node's default directory
 * under /tmp, which any user can create. Where it cannot be written, Node runs without it.
 */
function enableCompileCache() {
  // Worker threads find the cache only through the environment.
  process.env.NODE_COMPILE_CACHE ??= join(root, 'node_modules', '.cache', 'node')
  module.enableCompileCache()
}
