// Source-level checks that the linter cannot express.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { commandSummaries, summariesPath } from '../dev/command-summaries.ts'
import { configurables, pagesWithTables, tableBlock } from '../dev/config-tables.ts'
import { descriptors } from '../dev/descriptors.ts'
import { generatedPages } from '../dev/generated-pages.ts'
import { descriptionOf } from '../dev/key-table.ts'
import { protoTypes } from '../dev/proto-types.ts'
import { components } from './components.ts'
import { brokenReferences, markdownPages, resolves } from './support/markdown.ts'
import {
  importsOf,
  root,
  type SourceFile,
  sourceFiles,
  type Workspace,
  workspaces,
} from './support/sources.ts'

/** The groups that each group may import from. */
const groupImports: Readonly<Record<string, readonly string[]>> = {
  common: ['common'],
  core: ['common'],
  server: ['common', 'core', 'server'],
  sdk: ['common', 'sdk'],
  kits: ['common', 'sdk', 'kits'],
  apps: ['common', 'sdk', 'kits'],
  connectors: ['common', 'sdk', 'connectors'],
  tools: ['common', 'core', 'server', 'sdk', 'kits', 'apps', 'tools'],
}
/** Packages that cross the group rules. */
const extraImports: Readonly<Record<string, readonly string[]>> = {
  cli: [
    'broker',
    'connect',
    'console',
    'demo',
    'mirror',
    'registry',
    'rest-proxy',
    'sql',
    'sql-batch',
  ],
  // Forwards calls to the partition leaders and coordinators on other brokers.
  'grpc-api': ['client'],
  // `testing` spawns the executable of `cli`, but imports none of its code.
  testing: ['launcher'],
}
/** Imported on demand and not declared, because npm would then always install them. */
const optionalImports = ['@naru/s3-store', '@naru/sql-batch']
/** The packages of `common` that perform I/O or load libraries. */
const impureCommon = ['async', 'platform', 'proto', 'runtime', 'schemas']
/** Within `server`, a package imports only from earlier layers. */
const serverLayers: readonly (readonly string[])[] = [
  ['authenticator', 'log', 'network', 'rpc', 's3-store'],
  ['consensus', 'replication'],
  ['replicas'],
  ['coordinators', 'tiering'],
  ['shares'],
  ['admin'],
  ['kafka-api', 'grpc-api', 'http-api', 'metrics'],
  ['broker'],
]

const packages = workspaces()
const files = sourceFiles()
const production = files.filter((file) => !file.isTest && file.packageName !== undefined)

const exported = new Map(packages.flatMap(({ exports }) => [...exports]))

const layerOf = ({ name }: Workspace) => serverLayers.findIndex((layer) => layer.includes(name))

function isPure({ group, name }: Workspace): boolean {
  return group === 'core' || (group === 'common' && !impureCommon.includes(name))
}

function mayImport(source: Workspace, target: Workspace): boolean {
  if (extraImports[source.name]?.includes(target.name)) return true
  if (isPure(source) && !isPure(target)) return false
  if (source.group === 'server' && layerOf(target) >= layerOf(source)) return false
  return groupImports[source.group]?.includes(target.group) ?? false
}

/** The paths of the project's files that a file imports, and the specifiers of other modules. */
function importedFiles({ path, text }: SourceFile): string[] {
  return importsOf(text).map((target) =>
    target.startsWith('.') ? join(dirname(path), target) : (exported.get(target) ?? target),
  )
}

/** The packages whose executable a source text spawns. */
function executablesOf(text: string): string[] {
  return [...text.matchAll(/executableOf\('([^']+)'/g)].map((match) => match[1] as string)
}

/** Strips comments and string literals from a line. */
function codeOf(line: string): string {
  return line
    .replace(/'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|`[^`]*`/g, "''")
    .replace(/\/\/.*$|^\s*\/?\*.*$/, '')
}

/** Lines of production code that match, as `path:line: text`. */
function offenders(pattern: RegExp, isExempt: (workspace: Workspace) => boolean): string[] {
  const exempt = packages.filter(isExempt).map(({ name }) => name)
  return production
    .filter((file) => !exempt.includes(file.packageName as string))
    .flatMap((file) =>
      file.text
        .split('\n')
        .map((line, index) => ({ line, at: `${file.path}:${index + 1}: ${line.trim()}` }))
        .filter(({ line }) => pattern.test(codeOf(line)))
        .map(({ at }) => at),
    )
}

describe('layers', () => {
  it.each(packages)('$name imports only declared packages that its group allows', (source) => {
    const { name } = source
    const declared = [...source.dependencies, ...optionalImports]
    const allowed = packages
      .filter((target) => mayImport(source, target))
      .map(({ specifier }) => specifier)
    for (const file of production.filter((entry) => entry.packageName === name)) {
      for (const target of importsOf(file.text).filter((entry) => entry.startsWith('@naru/'))) {
        const imported = target.split('/', 2).join('/')
        expect(allowed, `${file.path} imports ${target}`).toContain(imported)
        expect(declared, `${file.path} imports ${target}`).toContain(imported)
      }
    }
  })

  it.each(packages)('$name and its tests import other packages only by declared name', (source) => {
    const declared = [...source.dependencies, ...source.devDependencies, ...optionalImports]
    const isAllowed = (path: string, target: string) =>
      target.startsWith('.')
        ? !join(dirname(path.slice(source.path.length + 1)), target).startsWith('..')
        : !target.startsWith('@naru/') || declared.includes(target.split('/', 2).join('/'))
    const violations = files
      .filter((file) => file.packageName === source.name)
      .flatMap(({ path, text }) =>
        importsOf(text).flatMap((target) => (isAllowed(path, target) ? [] : `${path}: ${target}`)),
      )
    expect(violations).toEqual([])
  })

  it('needs every exception to the group rules', () => {
    const unused = Object.entries(extraImports).flatMap(([name, targets]) => {
      const imported = production
        .filter(({ packageName }) => packageName === name)
        .flatMap(({ text }) => importsOf(text).map((target) => target.split('/', 2).join('/')))
      return targets.flatMap((target) =>
        imported.includes(`@naru/${target}`) ? [] : `${name}: ${target}`,
      )
    })
    expect(unused).toEqual([])
  })

  it('has every package in a group, and every server package in a layer', () => {
    expect(packages.filter(({ group }) => !(group in groupImports))).toEqual([])
    expect(packages.filter((entry) => entry.group === 'server' && layerOf(entry) < 0)).toEqual([])
  })

  // The images and the bundle of the slow tests have no directory for each workspace.
  it("finds the workspaces' dependencies in the root's node_modules", () => {
    const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
    const nested = Object.keys(packages).filter((path) =>
      /^packages\/.*\/node_modules\//.test(path),
    )
    expect(nested).toEqual([])
  })

  it('declares no unused dependencies', () => {
    const unused = packages.flatMap(({ name, dependencies }) => {
      const used = new Set(
        files
          .filter((file) => file.packageName === name)
          .flatMap(({ text }) => [...importsOf(text), ...executablesOf(text)])
          .map((target) => target.replace(/^(@[^/]+\/[^/]+|[^@/]+)\/.*/, '$1')),
      )
      return dependencies
        .filter((dependency) => !used.has(dependency))
        .map((dependency) => `${name}: ${dependency}`)
    })
    expect(unused).toEqual([])
  })
})

describe('test helpers', () => {
  const tools = packages.filter(({ group }) => group === 'tools').map(({ name }) => name)
  const testFiles = new Set(files.filter(({ isTest }) => isTest).map(({ path }) => path))

  it('are not imported by production code, and neither is the test runner', () => {
    const violations = production
      .filter(({ packageName }) => !tools.includes(packageName as string))
      .filter(({ path }) => path !== 'packages/sdk/testing/src/vitest.ts')
      .flatMap((file) =>
        importedFiles(file)
          .filter((target) => testFiles.has(target) || /^(vitest|fast-check)\b/.test(target))
          .map((target) => `${file.path}: ${target}`),
      )
    expect(violations).toEqual([])
  })

  it('are exported only as ./testing, which the release omits', () => {
    const violations = [...exported].filter(
      ([specifier, file]) => testFiles.has(file) && !/^@naru\/[^/]+\/testing$/.test(specifier),
    )
    expect(violations).toEqual([])
  })

  it('get the tools only through devDependencies', () => {
    const violations = packages
      .filter(({ group }) => group !== 'tools')
      .filter(({ dependencies }) => tools.some((tool) => dependencies.includes(`@naru/${tool}`)))
    expect(violations.map(({ name }) => name)).toEqual([])
  })
})

describe('test components', () => {
  it('include every package', () => {
    const listed = Object.values(components).flatMap((component) => component.packages)
    const isListed = ({ group, name }: Workspace) =>
      listed.includes(group) || listed.includes(`${group}/${name}`)
    expect(packages.filter((entry) => !isListed(entry))).toEqual([])
  })
})

describe('purity', () => {
  const isImpure = ({ group, name }: Workspace) =>
    ['platform', 'runtime', 'cli-kit', 'launcher'].includes(name) ||
    // The API of kafkajs has no way to inject anything.
    name === 'kafkajs' ||
    group === 'apps' ||
    group === 'tools'

  it('injects time, randomness and timers', () => {
    const calls =
      /Math\.random|Date\.now|new Date\(|randomUUID|randomBytes|(?<!socket\.|raw\.)\bsetTimeout\(|\bsetInterval\(|(?<![.\w])setImmediate\((?!callback:)|performance\.now/
    expect(offenders(calls, isImpure)).toEqual([])
  })

  it('uses process only in platform, runtime, cli-kit, launcher, kafkajs, apps and tools', () => {
    expect(offenders(/\bprocess\./, isImpure)).toEqual([])
  })

  it('keeps the core packages synchronous', () => {
    const inCores = offenders(/\basync\b|\bawait\b/, (workspace) => !isPure(workspace))
    expect(inCores).toEqual([])
  })
})

describe('hygiene', () => {
  it('has no to-do markers or suppressions', () => {
    const markers =
      /\b(TODO|FIXME|XXX)\b|biome-ignore|@ts-(ignore|expect-error)|\bas any\b|\.only\(|\.todo\(/
    const matches = files
      .filter((file) => file.path !== 'test/tidy.test.ts')
      .filter((file) => markers.test(file.text))
    expect(matches.map((file) => file.path)).toEqual([])
  })

  it('sends HTTP requests through @naru/platform/http', () => {
    const exceptions = [
      // undici rejects the unsolicited `100 Continue` of a DataNode.
      'packages/connectors/hdfs/src/web-hdfs.ts',
      // Each request has the pre-shared TLS key of its endpoint.
      'packages/sdk/streams/src/queries/query-server.ts',
      'packages/common/platform/src/http/create-fetch.ts',
    ]
    const clients = /import (https?|\{[^}]*\b(request|get)\b[^}]*\}) from 'node:https?'|'undici'/
    const matches = production.filter(({ text }) => clients.test(text))
    expect(matches.map(({ path }) => path).sort()).toEqual(exceptions.sort())
    expect(offenders(/setDefaultCACertificates|setGlobalDispatcher/, () => false)).toEqual([])
  })

  it('has services join groups and stream responses through service-kit', () => {
    const isExempt = ({ group }: Workspace) => group !== 'apps'
    expect(offenders(/\.groupMembership\(|\.hijack\(/, isExempt)).toEqual([])
  })

  it('has no generic names such as Manager or Helper', () => {
    const names = /\b(class|interface|function) \w*(Manager|Helper|Utils?|Impl)\b/
    expect(offenders(names, () => false)).toEqual([])
  })

  it('leaves promise-chain queues to @naru/async', () => {
    const chains = /(?<![\w.#])([\w.#]+) = \1\.then\(|= result\.catch\(/
    const tails = /\?\? Promise\.resolve\(\)/
    const isAsync = ({ name }: Workspace) => name === 'async'
    expect([...offenders(chains, isAsync), ...offenders(tails, isAsync)]).toEqual([])
  })

  it('leaves the formula of exponential backoff to backoffMs', () => {
    const doubling = /(Ms|\]) \* 2 \*\* \D|(backoff|delay)\w* (\* 2|\*= 2)\b|\b2 \* [\w.#]*backoff/i
    expect(offenders(doubling, ({ name }) => name === 'base')).toEqual([])
  })

  it('starts brokers and services only through the launcher', () => {
    const spawns = /^import \{[^}]*\b(spawn|fork)\b[^}]*\} from 'node:child_process'/m
    const awaitsServer = /(broker|service)-ready|\bserviceFlags(Of)?\b/
    const violations = files
      .filter(({ path }) => !path.endsWith('.test.ts'))
      .filter(({ text }) => spawns.test(text) && awaitsServer.test(text))
    expect(violations.map(({ path }) => path)).toEqual([])
  })

  it('has no unimported files', () => {
    const entryPoints =
      /\/(index|internal|main|checkout-loader|mutation-runner|mutations\/apply)\.tsx?$|\.(test|contract)\.ts$|^(dev\/(api\/check|failover-image|image|release|ci\/duration-reporter|generate-docs|pack|prepare-tests|python-stubs|test-component)|test\/support\/(bundle\/setup|compile-cache|examples-ready|flink-ready|host-features|java-tools-ready|quick-imports|quiet-clients|restore-globals|seed-properties|sequencer|stream-peer)|test\/faults\/clients\/kafkajs-member)\.ts$/
    const imported = new Set(files.flatMap(importedFiles))
    const dead = files.filter((file) => !imported.has(file.path) && !entryPoints.test(file.path))
    expect(dead.map((file) => file.path)).toEqual([])
  })
})

describe('documents', () => {
  it.each(packages)('$name has an entry point and a short README', ({ name, path }) => {
    const directory = join(root, path)
    const entryPoint = name === 'cli' ? 'src/main.ts' : 'src/index.ts'
    expect(existsSync(join(directory, entryPoint))).toBe(true)
    const readme = readFileSync(join(directory, 'README.md'), 'utf8')
    const withoutTerms = readme.replace(/^## Terms\n\n(.+\n)+\n?/m, '')
    const lines = withoutTerms.trimEnd().split('\n').length
    expect(lines).toBeGreaterThanOrEqual(5)
    expect(lines).toBeLessThanOrEqual(60)
  })

  it.each(Object.entries(generatedPages()))('%s is up to date', (name, content) => {
    expect(readFileSync(join(root, 'docs', name), 'utf8'), 'run npm run docs').toBe(content)
  })

  it.each(Object.entries(pagesWithTables()))(
    'the key tables of %s are up to date',
    (path, text) => {
      expect(readFileSync(join(root, path), 'utf8'), 'run npm run docs').toBe(text)
    },
  )

  it('every key of a service or plugin is in a generated table', () => {
    const rows = Object.values(pagesWithTables()).flatMap((text) => text.split('\n'))
    const missing = configurables.flatMap(({ name, keys }) =>
      Object.entries(keys).flatMap(([keyName, key]) => {
        const cells = [`| \`${keyName}\` |`, `| ${descriptionOf(key)} |`]
        const isListed = rows.some((row) => cells.every((cell) => row.includes(cell)))
        return isListed ? [] : `${name}: ${keyName}`
      }),
    )
    expect(missing, 'add a table to dev/config-tables.ts').toEqual([])
  })

  it('has no hand-written table of config keys', () => {
    const generated = Object.keys(generatedPages()).map((name) => `docs/${name}`)
    const pages = markdownPages().filter((page) => {
      const text = readFileSync(join(root, page), 'utf8').replace(tableBlock, '')
      return !generated.includes(page) && /^\| Key\b.*\| Default \|/m.test(text)
    })
    expect(pages).toEqual([])
  })

  it('the generated protobuf types are up to date', () => {
    for (const [path, content] of Object.entries(protoTypes())) {
      expect(readFileSync(join(root, path), 'utf8'), 'run npm run docs').toBe(content)
    }
  })

  it('the generated summaries of the commands are up to date', async () => {
    const stored = readFileSync(join(root, summariesPath), 'utf8')
    expect(stored, 'run npm run docs').toBe(await commandSummaries())
  })

  it('proto/descriptors.binpb is up to date', () => {
    const stored = readFileSync(join(root, 'proto/descriptors.binpb'))
    expect(stored.equals(descriptors()), 'run npm run docs').toBe(true)
  })

  it('references only existing files and headings', () => {
    expect(markdownPages().flatMap(brokenReferences)).toEqual([])
  })

  it('cites only existing pages and headings in source code', () => {
    const missing = files.flatMap(({ path, text }) =>
      (text.match(/\bdocs\/[\w./-]+\.md\b(#[\w-]+)?/g) ?? [])
        .filter((page) => !resolves(page))
        .map((page) => `${path}: ${page}`),
    )
    expect(missing).toEqual([])
  })
})
