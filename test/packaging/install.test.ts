// Installs the tarballs in an empty project outside the repository, as docs/guides/INSTALL.md
// describes. Third-party dependencies come from npm's cache or the registry.
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, relative } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { optionalPackages, releasedPackages, workspaceNamed } from '../../dev/release.ts'
import { root } from '../support/sources.ts'

const project = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'naru-packaging-')))
const vendor = join(project, 'vendor')
const installed = join(project, 'node_modules/@naru')
const env = {
  ...process.env,
  PATH: [dirname(process.execPath), process.env['PATH']].join(delimiter),
}

function run(program: string, args: readonly string[], { cwd = project, status = 0 } = {}): string {
  const result = spawnSync(program, args, { cwd, env, encoding: 'utf8', timeout: 120_000 })
  const output = `${result.stdout}${result.stderr}`
  expect(result.status, `${program} ${args.join(' ')}\n${output}`).toBe(status)
  return output
}

const read = (...path: string[]) => fs.readFileSync(join(...path), 'utf8')
const write = (file: string, text: string) => fs.writeFileSync(join(project, file), text)

function install(directory: string): void {
  const tarballs = fs.globSync(join(directory, '*.tgz'))
  run('npm', ['install', '--prefer-offline', '--ignore-scripts', '--no-audit', ...tarballs])
}

beforeAll(() => {
  run('node', [join(root, 'dev/pack.ts'), '--destination', vendor])
  write('package.json', '{ "type": "module" }')
  write('.npmrc', '@naru:registry=unpublished\n')
  write('main.ts', read(import.meta.dirname, 'consumer/main.ts'))
  install(vendor)
})

afterAll(() => fs.rmSync(project, { recursive: true, force: true }))

it.each(releasedPackages())('$name has a release manifest', ({ name, version, scripts }) => {
  expect(scripts).toMatchObject({ postpack: '../../../dev/postpack' })
  const manifest = JSON.parse(read(project, 'node_modules', name, 'package.json'))
  expect(manifest).toMatchObject({
    version,
    description: expect.any(String),
    engines: { node: '>=24' },
  })
  for (const range of Object.values(manifest.dependencies)) expect(range).toMatch(/^\d+\.\d+\.\d+$/)
})

it('ships protos, but no TypeScript sources, tests or test helpers', () => {
  const files = fs.globSync('**/*.*', { cwd: installed, exclude: ['*/node_modules'] })
  expect(files).toContain('proto/proto/naru/v1/producer.proto')
  const excluded = /(?<!\.d)\.ts$|\.(test|contract)\.|testdata|fake|fixture|harness|\/testing\//
  const isPublic = (file: string) => /^connect-api\/src\/testing\/[a-z-]+\.(js|d\.ts)$/.test(file)
  expect(files.filter((file) => excluded.test(file) && !isPublic(file))).toEqual([])
  expect(
    files.filter((file) => /from .(vitest|fast-check|@naru\/fakes)/.test(read(installed, file))),
  ).toEqual([])
})

it('npm pack yields the same tarball without modifying the workspace', () => {
  const { name, path, version } = workspaceNamed('@naru/model')
  const cwd = join(root, path)
  const modifiedTimes = () =>
    fs.globSync('**', { cwd }).map((file) => [file, fs.statSync(join(cwd, file)).mtimeMs])
  const before = modifiedTimes()
  run('npm', ['pack', '--pack-destination', relative(cwd, project)], { cwd })
  const contents = (directory: string) =>
    run('tar', ['-xzOf', join(directory, `naru-model-${version}.tgz`)])
  expect(contents(project), name).toBe(contents(vendor))
  expect(modifiedTimes()).toEqual(before)
})

it('declarations accept a valid program and reject an invalid one', () => {
  write(
    'invalid.ts',
    `(await import('@naru/testing')).startCluster({ brokers: 'three' });
    (await import('@naru/client')).connect(9092)`,
  )
  const compilerOptions = {
    module: 'nodenext',
    target: 'esnext',
    strict: true,
    noEmit: true,
    types: ['node'],
    typeRoots: [join(root, 'node_modules/@types')],
  }
  write('tsconfig.json', JSON.stringify({ compilerOptions }))
  const errors = run(join(root, 'node_modules/.bin/tsc'), [], { status: 1 })
  expect(errors.match(/^\S[^,]*/gm), errors).toEqual(['invalid.ts(1', 'invalid.ts(2'])
})

it('runs the client, the CLI, gRPC, compaction and a failover', () => {
  expect(run('node', ['--test-reporter=tap', 'main.ts'])).toContain('# pass 7\n')
})

it('runs naru demo pipeline', () => {
  expect(run('npx', ['--no', 'naru', 'demo', 'pipeline'])).toContain('both files match')
})

it('CLI rejects an unsupported Node version', () => {
  write('node22.js', `Object.defineProperty(process.versions, 'node', { value: '22.1.0' })`)
  const output = run('node', ['--import=./node22.js', 'node_modules/.bin/naru'], { status: 1 })
  expect(output).toBe('✗ naru requires Node.js 24 or later, got 22.1.0\n')
})

// Runs last, so that the other tests show that they need no optional package.
it('optional packages are named when they are missing, and load once installed', () => {
  const query = ['--no', 'naru', 'sql', '--batch', '-e', 'SELECT 1']
  expect(run('npx', query, { status: 2 })).toContain('requires the package @naru/sql-batch')
  install(join(vendor, 'optional'))
  const imports = optionalPackages().map(({ name }) => `await import('${name}')`)
  run('node', ['--input-type=module', '-e', imports.join('\n')])
})
