// Builds the packages once, and installs the tarballs in empty projects outside the repository, as
// docs/reference/PACKAGES.md describes. Third-party packages come from npm's cache or the registry.
import { execFileSync, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, relative } from 'node:path'
import { publint } from 'publint'
import { formatMessage } from 'publint/utils'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { clientReportPaths } from '../../dev/api/clients.ts'
import { apiReports } from '../../dev/api/typescript.ts'
import { entryPoints } from '../../dev/entry-points.ts'
import { type BuiltPackage, buildPackages, packAll } from '../../dev/release/build.ts'
import { assembleDevImage, assembleImage } from '../../dev/release/image.ts'
import { planTarballs } from '../../dev/release/tarballs.ts'
import { readWorkspaces, root, unscoped } from '../../dev/release/workspaces.ts'
import { corrupt, runUseCase } from '../support/use-case.ts'
import { Project } from './project.ts'
import { testRuntimes } from './runtimes.ts'
import { Toolchain } from './toolchain.ts'
import { describeTracers } from './tracers.ts'

const directory = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'naru-packaging-')))
const staging = join(directory, 'staging')
const vendor = join(directory, 'vendor')
const tarballs = planTarballs(readWorkspaces())
/** Without the optional one, and the one whose types need Vitest to be installed. */
const publicEntryPoints = entryPoints()
  .map(({ name }) => name)
  .filter((name) => name !== '@naru/kafkajs' && name !== '@naru/testing/vitest')
const toolchain = new Toolchain(join(directory, 'toolchain'))
let packages: BuiltPackage[]

function tarballOf(name: string): string {
  const [file] = fs.globSync(`${vendor}/**/naru-${unscoped(name)}-[0-9]*.tgz`)
  return file as string
}

beforeAll(async () => {
  ;[packages] = await Promise.all([buildPackages(staging), toolchain.installTools()])
  packAll(packages, vendor)
})

afterAll(() => fs.rmSync(directory, { recursive: true, force: true }))

describe('tarballs', () => {
  const tools = new Project(join(directory, 'tools'))

  it.each(tarballs)('$name passes publint', async ({ name }) => {
    const tarball = new Uint8Array(fs.readFileSync(tarballOf(name))).buffer
    const { messages, pkg } = await publint({ pack: { tarball }, level: 'warning' })
    expect(messages.map((message) => formatMessage(message, pkg))).toEqual([])
  })

  it.each(tarballs)('$name passes @arethetypeswrong/cli', async ({ name, isLibrary }) => {
    const flags = ['--profile=node16', '--no-definitely-typed']
    // The ignored rule assumes a Node that cannot `require` an ES module.
    if (!isLibrary) flags.push('--ignore-rules=cjs-resolves-to-esm')
    await tools.run(join(root, 'node_modules/.bin/attw'), [tarballOf(name), ...flags])
  })

  it('match the reports in api/', () => {
    const stored = fs
      .globSync('api/*', { cwd: root, exclude: clientReportPaths })
      .map((path) => [path, fs.readFileSync(join(root, path), 'utf8')])
    const reports = Object.fromEntries(apiReports(packages, staging))
    expect(reports, 'if the change is intended, run npm run api').toEqual(
      Object.fromEntries(stored),
    )
  })

  it('are what npm pack yields, without a change to the workspace', async () => {
    const cwd = join(root, 'packages/sdk/data')
    const modifiedTimes = () =>
      fs.globSync('**', { cwd }).map((file) => [file, fs.statSync(join(cwd, file)).mtimeMs])
    const before = modifiedTimes()
    await tools.run('npm', ['pack', '--pack-destination', relative(cwd, tools.path)], { cwd })
    const contents = (file: string) => tools.run('tar', ['-xzOf', file])
    const [packed] = fs.globSync(join(tools.path, '*.tgz'))
    expect(await contents(packed as string)).toBe(await contents(tarballOf('@naru/data')))
    expect(modifiedTimes()).toEqual(before)
  })
})

describe('a project with only the client', () => {
  const project = new Project(join(directory, 'client'))

  beforeAll(() => project.install(['@naru/client', '@naru/internal'].map(tarballOf)))

  it('installs nothing that only servers or schemas need', () => {
    const unwanted = [
      'pino',
      'pino-pretty',
      'prom-client',
      'fastify',
      'level',
      'ajv',
      'avsc',
      '@opentelemetry/api',
    ]
    expect(project.files(`node_modules/**/{${unwanted}}/package.json`)).toEqual([])
  })

  it('loads neither codecs nor security mechanisms before they are used', async () => {
    const script = `require('@naru/client'); console.log(Object.keys(require.cache).join('\\n'))`
    const loaded = await project.run('node', ['--input-type=commonjs', '-e', script])
    expect(loaded).not.toMatch(/\/(undici|sasl|tls|http)\/|grpc/)
  })

  it('names the packages that the gRPC transport needs', async () => {
    const script = `require('@naru/client').connect('127.0.0.1:1', { protocol: 'grpc' })
      .catch((error) => console.log(error.message))`
    expect(await project.run('node', ['--input-type=commonjs', '-e', script])).toBe(
      'gRPC needs an optional package: npm install @grpc/grpc-js @grpc/proto-loader\n',
    )
  })

  it('type-checks without the optional packages', async () => {
    project.write('types.ts', `export * from '@naru/client'`)
    const typeRoots = [join(root, 'node_modules/@types')]
    const compilerOptions = { module: 'nodenext', noEmit: true, types: ['node'], typeRoots }
    project.write('tsconfig.json', JSON.stringify({ compilerOptions, files: ['types.ts'] }))
    await project.run(join(root, 'node_modules/.bin/tsc'), [])
  })

  it('runs the client from CommonJS', async () => {
    const script = `const { connect, NaruError } = require('@naru/client')
      connect('127.0.0.1:1', { retryTimeoutMs: 0 })
        .catch((error) => console.log(error instanceof NaruError, error.code))`
    expect(await project.run('node', ['--input-type=commonjs', '-e', script])).toBe(
      'true NARU_UNREACHABLE\n',
    )
  })
})

describeTracers(join(directory, 'tracers'), tarballOf)

describe('a project that has replaced kafkajs', () => {
  const project = new Project(join(directory, 'alias'))
  const program = `new Kafka({ brokers: ['127.0.0.1:1'], retry: { retries: 0 }, logLevel: 0 })
    .admin().listTopics().catch((error) => error.cause instanceof KafkaJSConnectionError)`

  beforeAll(async () => {
    project.write('package.json', '{}')
    const libraries = ['@naru/client', '@naru/internal'].map(tarballOf)
    await project.install([...libraries, `kafkajs@file:${tarballOf('@naru/kafkajs')}`])
  })

  it.each([
    ['commonjs', `const { Kafka, KafkaJSConnectionError } = require('kafkajs')`],
    ['module', `import { Kafka, KafkaJSConnectionError } from 'kafkajs'`],
    ['module', `import kafkajs from 'kafkajs'; const { Kafka, KafkaJSConnectionError } = kafkajs`],
  ])('runs %s: %s', async (type, imports) => {
    const script = `${imports}; ${program}.then(console.log)`
    expect(await project.run('node', [`--input-type=${type}`, '-e', script])).toBe('true\n')
  })

  it('has at most 15 packages, and a version that the ranges for kafkajs accept', async () => {
    const { packages: installed } = JSON.parse(project.read('package-lock.json'))
    expect(Object.keys(installed).length - 1).toBeLessThanOrEqual(15)
    const manifest = { name: 'plugin', version: '1.0.0', peerDependencies: { kafkajs: '^2.2.0' } }
    fs.mkdirSync(join(project.path, 'plugin'))
    project.write('plugin/package.json', JSON.stringify(manifest))
    await project.install(['--install-links', './plugin'])
    await project.run('npm', ['ls', '--install-links', 'kafkajs'])
    expect(project.files('node_modules/{.,*/node_modules}/kafkajs/package.json')).toHaveLength(1)
  })

  it('type-checks CommonJS and ES modules for an older target', async () => {
    const files = ['types.cts', 'types.mts']
    const source = `import kafkajs, { Kafka, logLevel, type Consumer } from 'kafkajs'
      export const consumer: Consumer = new Kafka({ brokers: [], logLevel: logLevel.WARN }).consumer({ groupId: 'g' })
      export const codec: kafkajs.CompressionTypes = kafkajs.CompressionTypes.GZIP
      export const level: logLevel = Number(process.env.LEVEL)
      export const label: string = logLevel[level]
      export const info: logLevel.INFO = logLevel.INFO
      export type { Producer } from 'kafkajs/types'`
    for (const file of files) project.write(file, source)
    const typeRoots = [join(root, 'node_modules/@types')]
    const compilerOptions = {
      module: 'node16',
      target: 'es2020',
      strict: true,
      noEmit: true,
      types: ['node'],
      typeRoots,
    }
    project.write('tsconfig.json', JSON.stringify({ compilerOptions, files }))
    await project.run(join(root, 'node_modules/.bin/tsc'), [])
  })
})

describe('a program that uses the alias, the client and the serdes', () => {
  testRuntimes(new Project(join(directory, 'portable')), toolchain, tarballOf)
})

describe('a project with the required tarballs', () => {
  const project = new Project(join(directory, 'full'))

  beforeAll(async () => {
    project.copy('main.ts')
    await project.install(fs.globSync(join(vendor, '*.tgz')))
  })

  it('has exact versions of its direct dependencies', () => {
    const ranges = project
      .files('node_modules/@naru/*/package.json')
      .flatMap((file) => Object.values<string>(JSON.parse(project.read(file)).dependencies))
    expect(ranges.filter((range) => !/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(range))).toEqual([])
  })

  it('has the protos, but no TypeScript sources, tests or test helpers', () => {
    const files = project
      .files('node_modules/@naru/**/*.*')
      .map((file) => relative('node_modules/@naru', file))
      .filter((file) => !file.includes('node_modules'))
    expect(files).toContain('internal/proto/proto/naru/v1/producer.proto')
    const excluded = /(?<!\.d)\.ts$|\.(test|contract)\.|testdata|fake|fixture|harness|\/testing\//
    const isPublic = (file: string) => /^connect-api\/src\/testing\/[a-z-]+\.(js|d\.ts)$/.test(file)
    expect(files.filter((file) => excluded.test(file) && !isPublic(file))).toEqual([])
  })

  it('has no README with a link into the repository', () => {
    const readmes = project.files('node_modules/@naru/*/README.md')
    expect(readmes).toHaveLength(8)
    for (const path of readmes) expect(project.read(path), path).not.toMatch(/\]\((?!https:|#)/)
  })

  it('gets the same exports from require and import', async () => {
    const script = `const names = ${JSON.stringify(publicEntryPoints)}
      const required = names.map((name) => require(name))
      Promise.all(names.map((name) => import(name))).then((imported) => console.log(required.flatMap(
        (exports, i) => Object.keys(exports).filter((key) => imported[i][key] !== exports[key]))))`
    const args = ['--input-type=commonjs', '-e', script]
    expect(await project.run('node', args)).toBe('[]\n')
  })

  it('has the native addons for its brokers', async () => {
    const script = `const { compress } = require('@naru/internal/records')
      for (const type of ['lz4', 'snappy']) compress(type, Buffer.alloc(1))
      console.log(Object.keys(require.cache).filter((path) => path.endsWith('.node')).join())`
    const output = await project.run('node', ['--input-type=commonjs', '-e', script])
    expect(output).toMatch(/crc32.*lz4.*snappy/)
  })

  it('starts brokers from Jest', async () => {
    project.copy('cluster.cjs')
    expect(await project.run('env', toolchain.jest('cluster.cjs'))).toContain('1 passed')
  })

  it('passes the Jest example of docs/guides/TEST-CLUSTERS.md', async () => {
    const guide = fs.readFileSync(join(root, 'docs/guides/TEST-CLUSTERS.md'), 'utf8')
    project.write('guide.cjs', /With Jest[\s\S]*?```js\n([\s\S]*?)```/.exec(guide)?.[1] ?? '')
    expect(await project.run('env', toolchain.jest('guide.cjs'))).toContain('1 passed')
  })

  it('lets Jest exit if a cluster starts after its hook has timed out', async () => {
    project.copy('unclosed.cjs')
    const output = await project.run('env', toolchain.jest('unclosed.cjs'), { status: 1 })
    expect(output).toContain('Exceeded timeout of 1 ms for a hook')
    const cluster = JSON.parse(fs.readFileSync(join(project.path, 'unclosed.json'), 'utf8'))
    await expect.poll(() => fs.existsSync(cluster.directory), { timeout: 60_000 }).toBe(false)
  })

  it('keeps a compile cache for its command', async () => {
    await project.run('env', ['-u', 'NODE_COMPILE_CACHE', 'node_modules/.bin/naru', 'version'])
    expect(fs.readdirSync(join(project.path, 'node_modules/.cache/node'))).not.toEqual([])
  })

  it.each([
    { module: 'nodenext', files: ['main.ts', 'types.ts', 'types.cts'] },
    { module: 'preserve', moduleResolution: 'bundler', files: ['types.ts'] },
  ])('type-checks under module $module', async ({ files, ...options }) => {
    const program = `import { connect } from '@naru/client'; connect(9092)
      import { startCluster } from '@naru/testing'; startCluster({ brokers: 'three' })
      ${publicEntryPoints.map((name, i) => `export * as library${i} from '${name}'`).join('\n')}`
    const programs = files.filter((file) => file.startsWith('types'))
    for (const file of programs) project.write(file, program)
    const compilerOptions = {
      ...options,
      target: 'esnext',
      strict: true,
      noEmit: true,
      types: ['node'],
      typeRoots: [join(root, 'node_modules/@types')],
    }
    project.write('tsconfig.json', JSON.stringify({ compilerOptions, files }))
    const errors = await project.run(join(root, 'node_modules/.bin/tsc'), [], { status: 2 })
    const expected = programs.flatMap((file) => [`${file}(1`, `${file}(2`])
    expect(errors.match(/^\S[^,]*/gm)?.sort(), errors).toEqual(expected.sort())
  })

  it('runs the client, the CLI, services, gRPC, compaction and a failover', async () => {
    expect(await project.run('node', ['--test-reporter=tap', 'main.ts'])).toContain('# pass 7\n')
  })

  // The README has the run without a mismatch.
  it('runs naru demo pipeline through a broker kill, and exits with 1 for a changed value', async () => {
    const flags = corrupt('stringify', '"value":{"delay":66,', '"value":{"delay":67,')
    const script = join(project.path, 'node_modules/.bin/naru')
    const result = await runUseCase(['demo', 'pipeline', '--temporary', '--format', 'json'], {
      node: flags,
      script,
    })
    expect(result, result.stderr).toMatchObject({ code: 1, leftovers: [] })
    expect(result.stderr).toMatch(/ is .*, expected /)
    expect(JSON.parse(result.stdout).items).toMatchObject([
      { flights: 20_000, lateFlights: 4551, states: 51 },
    ])
  })

  it('rejects an unsupported Node version', async () => {
    project.write(
      'node24.js',
      `Object.defineProperty(process.versions, 'node', { value: '24.21.0' })`,
    )
    const args = ['--import=./node24.js', 'node_modules/.bin/naru']
    expect(await project.run('node', args, { status: 1 })).toBe(
      '✗ naru requires Node.js 26 or later, got 24.21.0\n',
    )
    const program = ['--import=./node24.js', '-e', `require('@naru/client')`]
    expect(await project.run('node', program, { status: 1 })).toContain(
      "Error: Naru's libraries require Node.js 26 or later, got 24.21.0",
    )
  })

  // Runs last, so that the other tests show that they need no optional package.
  it('names a missing optional package, and loads every module once all are installed', async () => {
    const query = ['--no-install', 'naru', 'sql', '--batch', '-e', 'SELECT 1']
    const output = await project.run('npx', query, { status: 2 })
    expect(output).toContain('Add @naru/sql-batch to the project')
    await project.install(fs.globSync(join(vendor, 'optional/*.tgz')))
    await project.importEveryModule()
  })
})

describe('the application directory of the image', () => {
  const image = new Project(join(directory, 'image'))
  const entries = () => fs.readdirSync(image.path, { recursive: true, withFileTypes: true })

  beforeAll(() => assembleImage(packages, image.path))

  it('holds no version of a package twice, and no build tool', () => {
    const manifests = image.files('**/node_modules/{*,@*/*}/package.json')
    const copies = [...new Set(manifests.map((file) => fs.realpathSync(join(image.path, file))))]
      .map((file) => JSON.parse(fs.readFileSync(file, 'utf8')))
      .map(({ name, version }) => `${name}@${version}`)
    expect(copies).toContainEqual(expect.stringMatching(/^@duckdb\/node-api@/))
    expect(copies.filter((copy, index) => copies.indexOf(copy) !== index)).toEqual([])
    expect(copies.filter((copy) => /^(node|typescript|vite|vitest)@/.test(copy))).toEqual([])
  })

  it('holds each native addon for one platform', () => {
    const addons = entries()
      .filter(({ name }) => name.endsWith('.node'))
      .map(({ name }) => name.replace(/\..*/, ''))
    expect(addons).toContain('duckdb')
    expect(addons.filter((addon, index) => addons.indexOf(addon) !== index)).toEqual([])
  })

  it.runIf(process.platform === 'linux')('fits into 300 MB with Node and its libraries', () => {
    const application = fs.realpathSync(image.path)
    const addons = fs.globSync(join(application, 'node_modules/**/*.node'))
    const { stdout } = spawnSync('ldd', [process.execPath, ...addons], { encoding: 'utf8' })
    const libraries = [...new Set(stdout.match(/\/\S+(?= \(0x)/g))].filter(
      (path) => !path.startsWith(`${application}/`),
    )
    const names = libraries.map((path) => basename(path))
    expect(names).toContain('libc.so.6')
    expect(entries().filter((entry) => entry.isFile() && names.includes(entry.name))).toEqual([])
    // The build strips Node, and Debian's libraries are stripped, unlike those of some toolchains.
    const stripped = join(directory, 'stripped')
    const bytes = [process.execPath, ...libraries].map((path) => {
      execFileSync('strip', ['-o', stripped, path])
      return fs.statSync(stripped).size
    })
    // The build adds a compile cache.
    const cacheBytes = 10e6
    expect(bytes.reduce((sum, size) => sum + size, cacheBytes + sizeOf(image))).toBeLessThan(300e6)
  })

  it('loads every module, and starts a broker', async () => {
    await image.importEveryModule()
    const script = `await (await (await import('@naru/testing')).startCluster()).close()`
    await image.run('node', ['--input-type=module', '-e', script])
  })
})

describe('the application directory of the development image', () => {
  const image = new Project(join(directory, 'dev-image'))

  beforeAll(() => assembleDevImage(packages, image.path))

  it('fits into 50 MB, without connectors, the console, SQL and optional packages', () => {
    const omitted = '{connector-*,console,sql,sql-batch,s3-store,@duckdb,@aws-sdk,pg}'
    expect(image.files(`node_modules/{.,@naru,@naru/cli}/${omitted}`)).toEqual([])
    expect(sizeOf(image)).toBeLessThan(50e6)
  })

  it('loads every command that deploy/dev/naru does not reject', async () => {
    const commands = image
      .files('node_modules/@naru/cli/src/commands/*.js')
      .filter((file) => !/^(connect-|dev\.|mirror-|sql-|topic-restore)/.test(basename(file)))
    expect(commands.length).toBeGreaterThan(0)
    image.write('all.js', commands.map((file) => `import './${file}'\n`).join(''))
    await image.run('node', ['all.js'])
  })
})

function sizeOf({ path }: Project): number {
  return fs
    .readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, { parentPath, name }) => sum + fs.statSync(join(parentPath, name)).size, 0)
}
