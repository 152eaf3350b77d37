#!/usr/bin/env node
// The command of the root package, which is a checkout or what dev/release/product.ts builds.
import { existsSync } from 'node:fs'

const executable = ['packages/apps/cli', 'lib/node_modules/@naru/cli']
  .map((directory) => new URL(`../${directory}/bin/naru.js`, import.meta.url))
  .find((url) => existsSync(url))

if (executable === undefined) {
  const remedy = 'Install it again with npm and --ignore-scripts=false, or from its tarball'
  console.error(`✗ naru was installed from Git without being built. ${remedy}`)
  process.exit(1)
}
await import(executable.href)
