// What macOS and Windows need of the repository, checked on any system.
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { root, sourceFiles } from './support/sources.ts'

describe('a checkout', () => {
  const entries = globSync('{clients,deploy,dev,docs,examples,packages,proto,test}/**', {
    cwd: root,
    withFileTypes: true,
    exclude: ({ name }) => name === 'node_modules',
  })
  const pathsOf = (some: typeof entries) => some.map((entry) => join(entry.parentPath, entry.name))

  it('has no symbolic links, which Git for Windows turns into text files', () => {
    expect(pathsOf(entries.filter((entry) => entry.isSymbolicLink()))).toEqual([])
  })

  it('has no paths that differ only in case', () => {
    const groups = Map.groupBy(pathsOf(entries), (path) => path.toLowerCase())
    expect([...groups.values()].filter((paths) => paths.length > 1)).toEqual([])
  })

  it('has LF line endings whatever core.autocrlf is', () => {
    expect(readFileSync(join(root, '.gitattributes'), 'utf8')).toMatch(/^\* text=auto eol=lf$/m)
  })

  it('has unit tests name the host features that they need, instead of a platform', () => {
    const violations = sourceFiles()
      .filter(({ isTest, packageName }) => isTest && packageName !== undefined)
      .filter(({ text }) => /process\.platform [!=]==/.test(text))
    expect(
      violations.map(({ path }) => path),
      'see test/support/host-features.ts',
    ).toEqual([])
  })
})

describe('in a Node that reports Windows', () => {
  const disguise = `
    import fs from 'node:fs'
    import { registerHooks } from 'node:module'
    Object.defineProperty(process, 'platform', { value: 'win32' })
    globalThis.windowsFs = { ...fs, constants: { ...fs.constants, O_DSYNC: undefined } }
    registerHooks({
      resolve: (specifier, context, next) =>
        specifier === 'node:fs' && context.parentURL.endsWith('/node-file-system.ts')
          ? next('data:text/javascript,export default windowsFs')
          : next(specifier, context),
    })`
  const rejection = { status: 1, stdout: '', stderr: expect.stringMatching(/^.*WSL.*Docker.*\n$/) }

  function node(...args: string[]) {
    const preload = ['--import', `data:text/javascript,${encodeURIComponent(disguise)}`]
    const options = { cwd: root, encoding: 'utf8', timeout: 100_000 } as const
    return spawnSync(process.execPath, [...preload, ...args], options)
  }

  it.each(['start', 'test', 'check'])('npm run %s stops before any shell syntax', (name) => {
    const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
    const [, program = ''] = /^node (\S+)$/.exec(scripts[`pre${name}`]) ?? []
    expect(node(program)).toMatchObject(rejection)
  })

  it.each(['start', 'dev', 'demo failover'])('naru %s points to WSL and Docker', (command) => {
    expect(node('packages/apps/cli/bin/naru.js', ...command.split(' '))).toMatchObject(rejection)
  })

  it('startCluster points to WSL and Docker', () => {
    const program = `import { startCluster } from '@naru/testing'; await startCluster()`
    expect(node('--eval', program).stderr).toMatch(/^Error: .*WSL.*Docker/m)
  })

  it('the file system refuses to open a file for durable writes', () => {
    const program = `import { nodeFileSystem } from '@naru/platform'
      await nodeFileSystem.openDirect('/dev/null')`
    expect(node('--eval', program).stderr).toMatch(/O_DSYNC.*ENOTSUP/)
  })
})
