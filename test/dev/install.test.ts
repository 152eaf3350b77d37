// `dev/install` with the real npm, on a checkout whose few packages are local tarballs.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { root } from '../support/sources.ts'

const scratch = mkdtempSync(join(tmpdir(), 'naru-install-'))
const template = join(scratch, 'template')
const checkout = join(scratch, 'a checkout')
const env = {
  ...process.env,
  npm_node_execpath: process.execPath,
  npm_config_cache: join(scratch, 'cache'),
  npm_config_offline: 'true',
}

function write(path: string, content: string | object): void {
  mkdirSync(dirname(path), { recursive: true })
  const data = typeof content === 'string' ? content : JSON.stringify(content)
  writeFileSync(path, data, { mode: 0o755 })
}

/** Packs a package whose install script runs the shell command in `$ON_INSTALL`. */
function pack(name: string, version: string): string {
  const directory = join(scratch, 'package')
  const scripts = { install: 'eval "$ON_INSTALL"' }
  write(join(directory, 'package.json'), { name, version, scripts, bin: { [name]: 'bin' } })
  write(join(directory, 'bin'), '#!/bin/sh\n')
  write(join(directory, 'version'), version)
  execFileSync('tar', ['-czf', `${name}-${version}.tgz`, 'package'], { cwd: scratch })
  return `file:../${name}-${version}.tgz`
}

function npm(cwd: string, ...args: string[]): void {
  execFileSync('npm', [...args, '--no-audit', '--no-fund', '--silent'], { cwd, env })
}

/** Writes the manifest and the lock file, as pulling a commit does. */
function checkOut(directory: string, version: string): void {
  const source = join(scratch, `source-${version}`)
  if (!existsSync(source)) {
    const dependencies = { library: pack('library', version) }
    const devDependencies = { tool: pack('tool', version) }
    const allowScripts = Object.fromEntries(
      Object.values({ ...dependencies, ...devDependencies }).map((spec) => [spec, true]),
    )
    const workspaces = ['packages/*']
    write(join(source, 'package.json'), {
      type: 'module',
      workspaces,
      dependencies,
      devDependencies,
      allowScripts,
    })
    for (const name of ['cli', 'testing'])
      write(join(source, 'packages', name, 'package.json'), { name: `@naru/${name}` })
    npm(source, 'install', '--package-lock-only')
  }
  cpSync(source, directory, { recursive: true })
}

/** Runs the installer in a process group of its own, which an install script may kill. */
async function install(scope: 'runtime' | 'all', onInstall = '') {
  const child = spawn(join(checkout, 'dev/install'), scope === 'all' ? [] : ['--runtime'], {
    env: { ...env, ON_INSTALL: onInstall },
    stdio: ['ignore', 'ignore', 'pipe'],
    detached: true,
  })
  const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'close')])
  return { code, stderr }
}

/** The versions of the packages that are completely installed. */
function installed(): Record<string, string> {
  const files = ['library', 'tool'].map((name) => ({
    name,
    path: join(checkout, 'node_modules', name, 'version'),
  }))
  const present = files.filter(({ path }) => existsSync(path))
  return Object.fromEntries(present.map(({ name, path }) => [name, readFileSync(path, 'utf8')]))
}

const nothingToDo = { code: 0, stderr: '' }
const runtime = { library: '1.0.0' }
const all = { library: '1.0.0', tool: '1.0.0' }
/** Leaves a package half extracted, and gives npm no chance to roll back. */
const crash = 'rm version; kill -9 0'

beforeAll(() => {
  checkOut(template, '1.0.0')
  const checks = [
    'packages/apps/cli/bin/check-node.js',
    'packages/common/platform/src/broker-platform.js',
  ]
  for (const file of ['dev/install', 'dev/check-platform.js', ...checks])
    cpSync(join(root, file), join(template, file))
})

beforeEach(() => {
  rmSync(checkout, { recursive: true, force: true })
  cpSync(template, checkout, { recursive: true })
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

it('adds the remaining packages to a runtime installation, and installs each scope once', async () => {
  await install('runtime')
  expect(installed()).toEqual(runtime)
  expect(await install('runtime')).toEqual(nothingToDo)
  const inUse = join(checkout, 'node_modules/library/in-use')
  write(inUse, '')
  await install('all')
  expect(installed()).toEqual(all)
  expect(existsSync(inUse)).toBe(true)
  expect(await install('all')).toEqual(nothingToDo)
  expect(await install('runtime')).toEqual(nothingToDo)
})

it('repairs an interrupted first installation', async () => {
  expect(await install('runtime', crash)).toMatchObject({ code: null })
  await install('runtime')
  expect(installed()).toEqual(runtime)
})

it('keeps the runtime usable after an interrupted addition, and repairs the addition', async () => {
  await install('runtime')
  expect(await install('all', crash)).toMatchObject({ code: null })
  expect(await install('runtime')).toEqual(nothingToDo)
  expect(installed()).toEqual(runtime)
  await install('all')
  expect(installed()).toEqual(all)
})

it('repairs an interrupted update, also if the earlier lock file returns', async () => {
  await install('all')
  checkOut(checkout, '2.0.0')
  expect(await install('all', crash)).toMatchObject({ code: null })
  checkOut(checkout, '1.0.0')
  await install('all')
  expect(installed()).toEqual(all)
})

it('reports a failed installation, and does not record it', async () => {
  expect(await install('all', 'exit 1')).toMatchObject({ code: 1 })
  await install('all')
  expect(installed()).toEqual(all)
})

it('keeps the runtime through repeated failures to add to it', async () => {
  await install('runtime')
  for (let attempt = 0; attempt < 2; attempt++)
    expect(await install('all', 'rm version; exit 1')).toMatchObject({ code: 1 })
  expect(installed()).toEqual(runtime)
  expect(await install('runtime')).toEqual(nothingToDo)
  await install('all')
  expect(installed()).toEqual(all)
})

it('runs concurrent installations one at a time', async () => {
  const results = await Promise.all([install('all'), install('runtime'), install('all')])
  expect(results).toMatchObject([{ code: 0 }, { code: 0 }, { code: 0 }])
  expect(results.filter(({ stderr }) => stderr.includes('Installing all'))).toHaveLength(1)
  expect(installed()).toEqual(all)
})

it.each([
  ['runtime', { library: '2.0.0' }],
  ['all', { library: '2.0.0', tool: '2.0.0' }],
] as const)('follows a changed lock file, and keeps the scope %s', async (scope, expected) => {
  await install(scope)
  checkOut(checkout, '2.0.0')
  await install('runtime')
  expect(installed()).toEqual(expected)
})

it('keeps what was installed by hand, and restores what was pruned by hand', async () => {
  npm(checkout, 'ci')
  await install('runtime')
  expect(installed()).toEqual(all)
  npm(checkout, 'prune', '--omit=dev')
  await install('all')
  expect(installed()).toEqual(all)
})

it("links the user's Node, and links again if that is removed or npm runs on another", async () => {
  const link = join(checkout, 'node_modules/.bin/node')
  await install('runtime')
  expect(realpathSync(link)).toBe(process.execPath)
  write(join(scratch, 'other'), '#!/bin/sh\n')
  for (const target of ['removed', 'other']) {
    rmSync(link)
    symlinkSync(join(scratch, target), link)
    expect(await install('runtime')).toEqual(nothingToDo)
    expect(realpathSync(link)).toBe(process.execPath)
  }
})

it('says in one line that it needs a newer Node', async () => {
  const preload = join(scratch, 'older.cjs')
  write(preload, `Object.defineProperty(process.versions, 'node', { value: '24.21.0' })`)
  const { status, stderr } = spawnSync(join(checkout, 'dev/install'), {
    env: { ...env, NODE_OPTIONS: `--require=${preload}` },
    encoding: 'utf8',
  })
  expect([status, stderr]).toEqual([1, '✗ naru requires Node.js 26 or later, got 24.21.0\n'])
})
