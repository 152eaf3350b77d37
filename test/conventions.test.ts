// Import cycles, and conventions of code and prose that the linter cannot express.
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { findCycles } from './support/cycles.ts'
import { importsOf, root, sourceFiles, workspaces } from './support/sources.ts'

interface TextFile {
  readonly path: string
  readonly text: string
}

const sources = sourceFiles()
const handwritten = sources.filter(
  ({ path }) => !path.includes('/generated/') && path !== 'test/conventions.test.ts',
)
const protos = filesWith('proto')
const pages = filesWith('md')

function filesWith(extension: string): TextFile[] {
  const exclude = (path: string) => /(^|\/)(node_modules|dist|google)$/.test(path)
  const patterns = [
    `{.,site}/*.${extension}`,
    `{clients,deploy,docs,examples,packages,proto,test}/**/*.${extension}`,
  ]
  return globSync(patterns, { cwd: root, exclude }).map((path) => ({
    path,
    text: readFileSync(join(root, path), 'utf8'),
  }))
}

/** The matching lines, as `path:line: text`. */
function linesOf(files: readonly TextFile[], matches: (line: string) => boolean): string[] {
  return files.flatMap(({ path, text }) =>
    text
      .split('\n')
      .flatMap((line, index) => (matches(line) ? `${path}:${index + 1}: ${line.trim()}` : [])),
  )
}

describe('import cycles', () => {
  it('are detected', () => {
    const graph = new Map(Object.entries({ a: ['b', 'd'], b: ['c', 'd'], c: ['b'] }))
    expect(findCycles(graph)).toEqual(['b -> c -> b'])
  })

  it('do not exist between files, type imports included', () => {
    const edges = sources.map(({ path, text }) => {
      const targets = importsOf(text).filter((target) => target.startsWith('.'))
      return [path, targets.map((target) => join(dirname(path), target))] as const
    })
    expect(findCycles(new Map(edges))).toEqual([])
  })

  it('do not exist between packages', () => {
    const edges = workspaces().map(
      ({ specifier, dependencies }) => [specifier, dependencies] as const,
    )
    expect(findCycles(new Map(edges))).toEqual([])
  })
})

describe('code', () => {
  it('spreads no object literals, which would defeat excess-property checks', () => {
    expect(linesOf(handwritten, (line) => line.includes('...{'))).toEqual([])
  })

  it('passes authorities to TLS only through trustOptions', () => {
    const shipped = handwritten.filter(
      ({ path }) => /^packages\/(?!tools\/)/.test(path) && !path.endsWith('.test.ts'),
    )
    const setsTrust =
      /(?<!readonly )\bca:|[{,] ca[, ].*\}[,)]|createSecureContext\(|createSsl\(|httpsAgent/
    const others = shipped.filter(
      ({ text }) => setsTrust.test(text) && !text.includes('trustOptions('),
    )
    // None of these files opens a connection.
    expect(others.map(({ path }) => path).sort()).toEqual([
      'packages/common/platform/src/tls/cipher-suites.ts',
      'packages/common/platform/src/tls/key-material.ts',
      'packages/kits/launcher/src/security/security-files.ts',
      'packages/sdk/client/src/security/security-options.ts',
    ])
  })

  it('compiles the patterns of users only through @naru/patterns', () => {
    const shipped = handwritten.filter(
      ({ path }) =>
        /^packages\/(?!tools\/|common\/patterns\/)/.test(path) &&
        !/\.test\.tsx?$|\/testing\//.test(path),
    )
    const compiling = shipped.filter(({ text }) => /\bRegExp\(|'re2js'/.test(text))
    const fromConstantsOrEscapedText = [
      'apps/cli/src/apply/file/secrets.ts',
      'apps/connect/src/config/secrets.ts',
      'apps/console/src/login/sealed-cookie.ts',
      'apps/console/ui/lib/syntax.ts',
      'apps/console/ui/pages/connectors/connect-api.ts',
      'apps/sql/src/functions/scalar/time-formatting.ts',
      'apps/sql/src/functions/scalar/time-parsing.ts',
      'common/model/src/config-error.ts',
      'common/platform/src/config-providers/providers.ts',
      'connectors/iceberg/src/commit/file-names.ts',
      'connectors/mongodb/src/client.ts',
      'connectors/mysql/src/source/binlog/events.ts',
      'connectors/mysql/src/source/cascades/foreign-keys.ts',
      'connectors/storage-sink/src/restore/backup-listing.ts',
      'kits/cli-kit/src/output/escape.ts',
      'sdk/data/src/time-patterns/fields.ts',
      'sdk/serdes/src/values/json.ts',
      'server/authenticator/src/mapping-rules.ts',
    ]
    const exceptions = [
      // JSON Schema prescribes JavaScript's syntax. These patterns run under a timeout.
      'common/schemas/src/json-schema/patterns.ts',
      // One character class, which cannot backtrack.
      'connectors/datagen/src/patterns.ts',
      // The principal mapping rules, which only the broker's own configuration file can set.
      'server/authenticator/src/java-regex.ts',
    ]
    expect(compiling.map(({ path }) => path.slice('packages/'.length)).sort()).toEqual(
      [...fromConstantsOrEscapedText, ...exceptions].sort(),
    )
  })

  it('checks results only with isError', () => {
    const adHoc =
      /'(code|error|failure|rejection)' in \w|instanceof (KafkaError|LocalReplica|Rejection)\b/
    // An error with a specific message is not identical to its entry in `kafkaErrors`.
    const byIdentity = /[!=]== kafkaErrors\.(?!NONE\b)\w+\b(?!\.)/
    const files = handwritten.filter(({ path }) => !path.endsWith('model/src/result.ts'))
    expect(linesOf(files, (line) => adHoc.test(line) || byIdentity.test(line))).toEqual([])
  })
})

it('wraps comments at 100 columns', () => {
  const isTooLong = (line: string) => line.length > 100 && /^\s*(\/\/|\/\*|\* )/.test(line)
  expect(linesOf([...handwritten, ...protos], isTooLong)).toEqual([])
})

it('tells the reader of each guide that runs a bare naru how to get that command', () => {
  const guides = pages.filter(({ path }) => /^docs\/(guides|tutorials)\/(?!INSTALL)/.test(path))
  const unexplained = guides.filter(
    ({ text }) =>
      /^ *(\$ )?(.* \| )?naru [a-z]/m.test(text) && !text.includes('INSTALL.md#the-naru-command'),
  )
  expect(unexplained.map(({ path }) => path)).toEqual([])
})

it('names all brokers in each example, which must also work while the first one is down', () => {
  // Listeners (`NAME://host:port`), ranges and a broker's line of the banner do not bootstrap.
  const loneAddress = /(?<![\w/]|kafka )(localhost|[a-z]+-1):9092\b(?!['`]?, ?['`]?[\w-]+:9|` to )/
  const examples = [
    // The image of that guide runs a single broker.
    ...pages.filter(({ path }) => path !== 'docs/guides/REPLACING-KAFKA.md'),
    ...handwritten.filter(({ path }) => /^(examples|packages\/sdk)\/(?!.*\.test\.)/.test(path)),
  ]
  expect("connect('localhost:9092', options)").toMatch(loneAddress)
  expect(linesOf(examples, (line) => loneAddress.test(line))).toEqual([])
})

it.each([
  ['proto/naru/v1', 'Naru.V1', 'naru.dev/naru/narupb', 'dev.naru.v1'],
  ['proto/naru/admin/v1', 'Naru.Admin.V1', 'naru.dev/naru/adminpb', 'dev.naru.admin.v1'],
])('names the generated packages in each file of %s', (directory, csharp, go, java) => {
  const files = protos.filter(({ path }) => dirname(path) === directory)
  expect(files).not.toEqual([])
  for (const { path, text } of files) {
    expect(text.match(/(?<=^option ).*(?=;)/gm), path).toEqual([
      `csharp_namespace = "${csharp}"`,
      `go_package = "${go}"`,
      'java_multiple_files = true',
      expect.stringMatching(/^java_outer_classname = "\w+Proto"$/),
      `java_package = "${java}"`,
    ])
  }
})
