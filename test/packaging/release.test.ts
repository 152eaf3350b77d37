import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { Linker } from '../../dev/release/linker.ts'
import { manifestOf, productDependencies } from '../../dev/release/manifest.ts'
import { planTarballs, type Tarball } from '../../dev/release/tarballs.ts'
import { aliasVersion, changelogAt, filesAt, pythonVersion } from '../../dev/release/version.ts'
import { readWorkspaces, root, unscoped, type Workspace } from '../../dev/release/workspaces.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')

/** `graph` maps `GROUP/NAME` to its dependencies. One with a version is from a third party. */
function workspacesOf(graph: Record<string, string[]>): Workspace[] {
  return Object.entries(graph).map(([path, needs]) => ({
    name: path.replace(/^\w+/, '@naru'),
    group: path.replace(/\/.*/, ''),
    path,
    version: '1.0.0',
    exports: { '.': './src/index.ts' },
    dependencies: Object.fromEntries(
      needs.map((name) => (name.includes('@') ? name.split('@') : [`@naru/${name}`, '*'])),
    ),
  }))
}

const membersOf = (tarballs: readonly Tarball[]) =>
  Object.fromEntries(
    tarballs.map(({ name, members, isOptional }) => [
      `${unscoped(name)}${isOptional ? '?' : ''}`,
      members.map((member) => unscoped(member.name)),
    ]),
  )

describe('tarball plan', () => {
  const required = planTarballs(readWorkspaces()).filter(({ isOptional }) => !isOptional)

  it('has eight required tarballs', () => {
    expect(
      required
        .map(({ name }) => unscoped(name))
        .sort()
        .join(' '),
    ).toBe('cli client connect-api data internal serdes streams testing')
  })

  it("has the third-party dependencies of the required tarballs in the root's manifest", () => {
    expect(JSON.parse(read('package.json')).dependencies).toEqual(productDependencies(required))
  })

  it('includes the connector of the pipeline demo in the command', () => {
    expect(membersOf(required)['cli']).toContain('connector-file')
  })

  it('replaces what npm pack writes for every workspace that names a tarball', () => {
    for (const { main } of planTarballs(readWorkspaces())) {
      if (main !== undefined) expect(read(`${main.path}/package.json`)).toContain('dev/postpack')
    }
  })

  it('puts a workspace into the tarball that all of its users install', () => {
    const tarballs = planTarballs(
      workspacesOf({
        'common/base': [],
        'common/schemas': ['base'],
        'kits/launcher': ['client'],
        'sdk/client': ['base'],
        'sdk/serdes': ['client', 'schemas'],
        'sdk/testing': ['cli', 'launcher'],
        'apps/cli': ['launcher', 'schemas', 'serdes'],
        'connectors/connector-file': ['serdes'],
        'connectors/connector-mysql': ['relational', 'mysql2@3.0.0'],
        'connectors/connector-postgres': ['relational', 'pg@8.0.0'],
        'connectors/relational': ['base'],
        'tools/fakes': ['base'],
      }),
    )
    expect(membersOf(tarballs)).toEqual({
      internal: ['base'],
      client: ['client'],
      serdes: ['schemas', 'serdes'],
      testing: ['testing'],
      cli: ['launcher', 'cli', 'connector-file'],
      'connector-mysql?': ['connector-mysql'],
      'connector-postgres?': ['connector-postgres'],
      'relational?': ['relational'],
    })
  })

  it('rejects a workspace that two unrelated libraries need', () => {
    const workspaces = workspacesOf({ 'common/x': [], 'sdk/a': ['x'], 'sdk/b': ['x'] })
    expect(() => planTarballs(workspaces)).toThrow('@naru/x has no tarball')
  })

  it('rejects two versions of a dependency in one tarball', () => {
    const tarballs = planTarballs(workspacesOf({ 'kits/x': ['pg@1'], 'apps/cli': ['x', 'pg@2'] }))
    expect(() => manifestOf(tarballs[0]!, new Map(), tarballs)).toThrow('one version of pg')
  })
})

describe('linker', () => {
  const workspaces = workspacesOf({
    'common/base': [],
    'kits/kit': [],
    'sdk/client': ['base'],
    'apps/cli': ['client', 'kit'],
  })
  const tarballs = planTarballs(workspaces)

  function link(main: string) {
    const linker = new Linker(tarballs, (path) => (path === 'apps/cli/src/main.js' ? main : ''))
    linker.addScript(workspaces[3]!, 'src/main.ts')
    return [...linker.link()].find(([{ name }]) => name === '@naru/cli')![1].files
  }

  it.each([
    [`import { a } from '@naru/base';`, `import { a } from '@naru/internal/base';`],
    [`export { a } from "@naru/kit";`, `export { a } from "../kit/src/index.js";`],
    [`import './a.ts';`, `import './a.js';`],
    [
      `f(import('./a.ts'), import('@naru/client'));`,
      `f(import('./a.js'), import('@naru/client'));`,
    ],
    [` * await import('@naru/kit')`, ` * await import('@naru/kit')`],
    [`export const name = '@naru/kit';`, `export const name = '@naru/kit';`],
  ])('links %s', (line, expected) => {
    expect(link(line).get('src/main.js')).toBe(expected)
  })

  it('rejects an import of a package that is not released', () => {
    expect(() => link(`import '@naru/fakes';`)).toThrow('imports unreleased @naru/fakes')
  })
})

describe('version', () => {
  it('is the same in every file that states it', () => {
    for (const [path, text] of filesAt(JSON.parse(read('package.json')).version)) {
      expect(read(path) === text, path).toBe(true)
    }
  })

  it('changes in the lock file for the workspaces only', () => {
    const lock = JSON.parse(filesAt('99.0.0-rc.1').get('package-lock.json')!)
    const changed = Object.keys(lock.packages).filter(
      (path) => lock.packages[path].version === '99.0.0-rc.1',
    )
    expect(changed.sort()).toEqual(['', ...readWorkspaces().map(({ path }) => path)].sort())
    expect(lock.version).toBe('99.0.0-rc.1')
  })

  it.each(['v1.0.0', '1.0', '01.0.0', '1.0.0+build', '1.0.0-', '1.0.0-next.1'])(
    'rejects %s',
    (version) => {
      expect(() => filesAt(version)).toThrow('The version must look like')
    },
  )

  it('of the kafkajs alias grows with each release, within the ranges for kafkajs 2.2.4', () => {
    const versions = ['0.1.0', '0.1.12', '1.0.0-rc.1', '12.34.5'].map(aliasVersion)
    expect(versions).toEqual(['2.2.1000', '2.2.1012', '2.2.1000000-rc.1', '2.2.12034005'])
    expect(() => aliasVersion('1.1000.0')).toThrow('must be < 1000')
  })

  it('of the Python library has the form of PEP 440', () => {
    const versions = ['1.2.3', '1.2.3-alpha.0', '1.2.3-beta.4', '1.2.3-rc.10'].map(pythonVersion)
    expect(versions).toEqual(['1.2.3', '1.2.3a0', '1.2.3b4', '1.2.3rc10'])
  })

  it('heads the unreleased changes, once', () => {
    const released = changelogAt('## Unreleased\n\n## 1.0.0 - 2030-01-01\n', '1.1.0', '2030-02-03')
    expect(released).toBe('## 1.1.0 - 2030-02-03\n\n## 1.0.0 - 2030-01-01\n')
    expect(changelogAt(released, '1.1.0', '2030-02-04')).toBe(released)
    expect(() => changelogAt(released, '1.0.0', '2030-02-04')).toThrow('already has version 1.0.0')
    expect(() => changelogAt(released, '1.2.0', '2030-02-04')).toThrow('must be "Unreleased"')
  })
})
