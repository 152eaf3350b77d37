/**
 * The package `naru`: the root's manifest, with every built package in lib/node_modules. There they
 * find each other without npm, and the third-party packages further up.
 */
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BuiltPackage, buildPackages, pack } from './build.ts'
import { readReadme } from './readme.ts'
import { root } from './workspaces.ts'

/** Adds lib/ to `directory`, a clone that npm packs afterwards. */
export async function buildProduct(directory: string): Promise<void> {
  using staging = fs.mkdtempDisposableSync(join(tmpdir(), 'naru-product-'))
  copyPackages(await buildPackages(staging.path), directory)
}

/** Writes the tarball of `naru` to `destination`. */
export function packProduct(packages: readonly BuiltPackage[], destination: string): void {
  using staging = fs.mkdtempDisposableSync(join(tmpdir(), 'naru-product-'))
  const directory = staging.path
  const { name, version, description, type, engines, bin, files, dependencies } = JSON.parse(
    fs.readFileSync(join(root, 'package.json'), 'utf8'),
  )
  const manifest = { name, version, description, type, engines, bin, files, dependencies }
  fs.writeFileSync(join(directory, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`)
  fs.writeFileSync(join(directory, 'README.md'), readReadme('.'))
  fs.cpSync(join(root, bin.naru), join(directory, bin.naru))
  copyPackages(packages, directory)
  pack([{ directory }], destination)
}

function copyPackages(packages: readonly BuiltPackage[], directory: string): void {
  for (const { name, directory: source } of packages) {
    fs.cpSync(source, join(directory, 'lib/node_modules', name), { recursive: true })
  }
}
