// Installs the package `naru` in each way that docs/guides/INSTALL.md shows, in empty directories
// outside the repository. Third-party dependencies come from npm's cache or the registry.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { leasePorts } from '@naru/launcher'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { cloneRepository } from '../readme/fresh-clone.ts'
import { root } from '../support/sources.ts'
import { env, Project } from './project.ts'

// A build from Git takes minutes on a busy machine.
vi.setConfig({ testTimeout: 1_200_000 })

const directory = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'naru product-')))
// npm cannot clone from a path with a space.
const repository = fs.mkdtempDisposableSync(join(tmpdir(), 'naru-repository-'))
const gitUrl = `git+file://${repository.path}`
const { version } = JSON.parse(fs.readFileSync(join(root, 'package.json'), 'utf8'))
const tarball = join(directory, `naru-${version}.tgz`)
const readPage = (path: string) => fs.readFileSync(join(root, 'docs', path), 'utf8')

beforeAll(async () => {
  // Git installs a commit, and this checkout may have changes.
  cloneRepository(repository.path)
  const git = (...args: string[]) => execFileSync('git', args, { cwd: repository.path })
  git('add', '--all')
  git('-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '--allow-empty', '-m.')
  const tools = new Project(join(directory, 'tools'))
  await tools.run('npm', ['run', 'pack', '--', '--destination', directory, 'naru'], { cwd: root })
})

afterAll(() => {
  repository.remove()
  fs.rmSync(directory, { recursive: true, force: true })
})

/** Runs `naru dev` through `launcher`, and `action` with the address of its broker. */
async function withCluster(
  project: Project,
  [program = '', ...args]: readonly string[],
  action: (bootstrap: string) => Promise<void>,
): Promise<void> {
  await using lease = await leasePorts(1)
  const flags = ['--json', '-n', '1', '--port', String(lease.basePort)]
  const child = spawn(program, [...args, 'dev', ...flags], { cwd: project.path, env })
  // The cluster stops when its wrapper ends, and then closes the output.
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  onTestFinished(() => void child.kill('SIGKILL'))
  const isOver = () => output.includes('cluster-ready') || child.exitCode !== null
  await expect.poll(isOver, { timeout: 900_000 }).toBe(true)
  expect(output).toContain('cluster-ready')
  const [consoleUrl] = /http:\/\/127\.0\.0\.1:\d+/.exec(output) ?? []
  const page = await (await fetch(`${consoleUrl}/`)).text()
  const [, script] = /<script[^>]* src="([^"]+)"/.exec(page) ?? []
  expect((await fetch(new URL(script as string, consoleUrl))).status).toBe(200)
  await action(`localhost:${lease.basePort}`)
  child.kill('SIGTERM')
  await closed
}

async function expectRecord(project: Project, naru: string, bootstrap: string): Promise<void> {
  const script = `echo tea | "$0" produce hello -b $1 2> /dev/null >&2
    "$0" consume hello -b $1 --exit 2> /dev/null`
  expect(await project.run('sh', ['-ec', script, naru, bootstrap])).toBe('hello:0@0  -  tea\n')
}

/** Runs the command that a missing feature prints. */
async function followHint(project: Project, output: string): Promise<void> {
  const [, command] = /Run: (npm install .*)/.exec(output) ?? []
  expect(command, output).toBeDefined()
  await project.run('sh', ['-c', command as string])
}

describe('the tarball, in a project', () => {
  const project = new Project(join(directory, 'local'))
  const naru = join(project.path, 'node_modules/.bin/naru')

  beforeAll(async () => {
    project.write('package.json', '{}')
    await project.run('npm', ['install', tarball])
  })

  it('runs a cluster with its console, and serves an application', async () => {
    const application = new Project(join(directory, 'application'))
    application.write('package.json', '{ "type": "module" }')
    await application.run(naru, ['add', 'client'])
    // What is committed suffices.
    await application.run('npm', ['ci'])
    expect(application.files('node_modules/@naru/*')).toHaveLength(2)
    await withCluster(project, ['npx', '--no-install', 'naru'], async (bootstrap) => {
      await expectRecord(project, naru, bootstrap)
      const [, program = ''] = /```ts\n([\s\S]*?)```/.exec(readPage('../README.md')) ?? []
      application.write('hello.ts', program.replace(/localhost:9092[^']*/, bootstrap))
      expect(await application.run('node', ['hello.ts'])).toBe('tea\nHello, Naru\n')
    })
  })

  it('prints the command that installs the driver of a connector', async () => {
    project.write('source.properties', 'connector.class=PostgresSource\n')
    await withCluster(project, [naru], async (bootstrap) => {
      const args = ['connect', 'run', 'source.properties', '-b', bootstrap]
      await followHint(project, await project.run(naru, args, { status: 2 }))
      expect(await project.run(naru, args, { status: 2 })).toContain('database.hostname')
    })
  })

  it('does not start a broker with an s3: URL, and prints the command that it needs', async () => {
    const settings = [
      `log.dirs=${join(project.path, 'data')}`,
      'remote.log.storage.system.enable=true',
      'naru.remote.storage.url=s3://bucket',
      'naru.remote.storage.s3.endpoint=http://127.0.0.1:1',
    ]
    const args = ['start', ...settings.flatMap((setting) => ['--set', setting])]
    expect(await project.run(naru, args, { status: 2 })).toMatch(/Run: npm .* @aws-sdk\/client-s3@/)
  })

  it('shares its tarballs between the packages of a workspace', async () => {
    const workspace = new Project(join(directory, 'workspace'))
    workspace.write('package.json', '{ "workspaces": ["a", "b"] }')
    for (const name of ['a', 'b']) {
      const member = new Project(join(workspace.path, name))
      member.write('package.json', JSON.stringify({ name }))
      await member.run(naru, ['add', 'client'])
    }
    expect(workspace.files('{.,a,b}/{vendor,.npmrc}').sort()).toEqual(['.npmrc', 'vendor'])
    await workspace.run('npm', ['ls', '--all'])
  })

  it('lets a newcomer follow docs/tutorials/FIRST-TEST.md', async () => {
    const newcomer = new Project(join(directory, 'newcomer'))
    const blocks = /(?:this as `(.+)`:\n\n)?```\w+\n([\s\S]*?)```/g
    let output = ''
    for (const [, file, code = ''] of readPage('tutorials/FIRST-TEST.md').matchAll(blocks)) {
      if (file !== undefined) newcomer.write(file, code)
      else
        output += await newcomer.run('bash', ['-ec', code.replaceAll('npx git+URL', '"$0"'), naru])
    }
    expect(output).toMatch(/pass 1\b[\s\S]*fail 0\b/)
  })

  it('keeps its command when the project also gets @naru/cli', async () => {
    await project.run(naru, ['add', 'cli'])
    fs.rmSync(naru)
    fs.symlinkSync('../@naru/cli/bin/naru.js', naru)
    expect(await project.run(naru, ['add', 'x'], { status: 2 })).toContain('s3-store')
  })

  it('replaces kafkajs, and leaves the manifest alone if npm fails', async () => {
    const shop = new Project(join(directory, 'shop'))
    const broken = '{ "dependencies": { "absent": "file:absent.tgz" } }'
    shop.write('package.json', broken)
    expect(await shop.run(naru, ['add', 'kafkajs'], { status: 1 })).toContain('npm install failed')
    expect(shop.read('package.json')).toBe(broken)
    shop.write('package.json', '{ "dependencies": { "kafkajs": "2.2.4" } }')
    await shop.run(naru, ['add', 'kafkajs'])
    expect(await shop.run('node', ['-p', `require('kafkajs/package.json').name`])).toBe(
      '@naru/kafkajs\n',
    )
  })
})

describe('the Git URL', () => {
  // Installs as `npm install` does, into a project in npm's cache.
  it('runs with npx', async () => {
    const project = new Project(join(directory, 'npx'))
    await withCluster(project, ['npx', '--yes', gitUrl], async (bootstrap) => {
      const find = ['--yes', '--loglevel=error', `--package=${gitUrl}`, '-c', 'command -v naru']
      const naru = (await project.run('npx', find)).trim()
      const [installation] = /^.*\/_npx\/\w+/.exec(naru) ?? []
      onTestFinished(() => fs.rmSync(installation as string, { recursive: true }))
      await expectRecord(project, naru, bootstrap)
    })
  })

  it('installs globally, and prints the command that installs DuckDB', async () => {
    const project = new Project(join(directory, 'global'))
    const prefix = join(directory, 'prefix')
    await project.run('npm', ['install', '--global', '--prefix', prefix, gitUrl])
    const naru = join(prefix, 'bin/naru')
    await withCluster(project, [naru], async (bootstrap) => {
      await expectRecord(project, naru, bootstrap)
      const query = ['sql', '--batch', '-b', bootstrap, '-e', 'SELECT 6 * 7 AS answer']
      await followHint(project, await project.run(naru, query, { status: 2 }))
      expect(await project.run(naru, query)).toContain('42')
    })
  })
})
