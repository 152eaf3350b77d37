// Runs .ci/run in a small repository, with real Vitest runs over one-line tests.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { coreFiles, shardCount } from '../../dev/ci/shards.ts'
import { root } from '../support/sources.ts'

const simulation = 'packages/tools/simulator/src/raft.test.ts'
/** One for each shard. */
const shardedFiles = Array.from({ length: shardCount }, (_, index) => `test/cli/f${index}.test.ts`)
/** The README's steps, a unit test, the simulation and the core. */
const fixedTestCount = 2 + 1 + 1 + coreFiles.length
const passing = `it('passes', () => {})`
const failing = `it('fails', () => { throw new Error('broken on purpose') })`
const env = { PATH: process.env['PATH'], HOME: process.env['HOME'] }

let repository: string
/** The text of .ci/shard before a run. */
let turn: string

const read = (path: string) => fs.readFileSync(join(repository, path), 'utf8')

function write(path: string, text: string): void {
  fs.mkdirSync(dirname(join(repository, path)), { recursive: true })
  fs.writeFileSync(join(repository, path), text, { mode: 0o755 })
}

function git(...args: string[]): string {
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com']
  return execFileSync('git', [...identity, ...args], { cwd: repository, encoding: 'utf8' }).trim()
}

function commit(): string {
  git('add', '--all')
  git('commit', '--quiet', '-m.')
  return git('rev-parse', 'HEAD')
}

/** Commits all files, as the last commit that has passed. */
function markPassed(): void {
  turn = `${shardCount} ${commit()}\n`
  write('.ci/shard', turn)
}

function ci(...args: string[]) {
  const options = { encoding: 'utf8', env, timeout: 240_000 } as const
  return spawnSync(join(repository, '.ci/run'), args, options)
}

beforeEach(() => {
  repository = fs.mkdtempSync(join(tmpdir(), 'naru-ci-'))
  const support = ['durations', 'run-length', 'sources', 'test-patterns']
  const modules = ['test/components.ts', ...support.map((name) => `test/support/${name}.ts`)]
  for (const path of ['.ci/run', 'dev/ci', ...modules])
    fs.cpSync(join(root, path), join(repository, path), { recursive: true })
  fs.mkdirSync(join(repository, 'node_modules'))
  fs.symlinkSync(join(root, 'node_modules/.bin'), join(repository, 'node_modules/.bin'))
  for (const installer of ['.ci/install', 'dev/install', 'dev/prepare-tests.ts'])
    write(installer, '')

  const vitest = 'exec vitest run --globals --no-isolate --maxWorkers 1'
  const scripts = {
    test: `${vitest} packages/unit $VITEST_FLAGS`,
    check: 'node check.js',
    'test:readme': `${vitest} test/readme --testTimeout 0`,
    'test:slow': vitest,
  }
  write('package.json', JSON.stringify({ type: 'module', scripts }))
  write(
    'test/readme/readme.test.ts',
    `it('npm test', () => void process.getBuiltinModule('child_process').execSync('npm test'))
     it('npm run check', () => void process.getBuiltinModule('child_process').execSync('npm run check'))`,
  )
  write('check.js', '')
  for (const file of ['packages/unit.test.ts', simulation, ...coreFiles, ...shardedFiles])
    write(file, passing)
  const durations = [...shardedFiles.map((file) => [file, 1800]), ['test/cli/deleted.test.ts', 1]]
  write('.ci/durations.json', JSON.stringify(Object.fromEntries(durations)))
  write('.gitignore', 'node_modules\n')
  git('init', '--quiet')
  markPassed()
  return () => fs.rmSync(repository, { recursive: true })
})

it('runs one shard, names the files of the others, and advances from the last shard to the first', () => {
  const { status, stdout, stderr } = ci()
  expect(status, stdout + stderr).toBe(0)
  expect(stdout).toContain(`\n${fixedTestCount + 1} passed, 0 failed\n`)
  expect(/^ +test\/cli: (.*)/m.exec(stdout)?.[1]?.split(', ')).toHaveLength(shardCount - 1)
  expect(read('.ci/shard')).toBe(`1 ${git('rev-parse', 'HEAD')}\n`)
})

it('fails for a test of another shard whose component has changed', () => {
  const [broken = '', ...others] = ['mirror', 'sql', 'streams'].map(
    (name) => `test/${name}/a.test.ts`,
  )
  write(broken, failing)
  for (const file of others) write(file, passing)
  const base = commit()
  const list = (shard: number) => ci('--list', '--shard', `${shard}`, '--since', base).stdout
  const shard = list(1).includes(broken) ? 2 : 1
  write('.ci/shard', `${shard} ${base}\n`)
  const before = list(shard)
  write('packages/apps/mirror/src/index.ts', '')
  commit()
  expect(list(shard)).toBe(`${before}${broken}\n`)
  const { status, stdout } = ci()
  expect(status).toBe(1)
  expect(stdout).toContain(`failed: ${broken} > fails`)
})

it('takes the latest changes first, and names the files for which there is no time', () => {
  write('test/mirror/a.test.ts', passing)
  write('packages/apps/cli/src/main.ts', '')
  commit()
  write('packages/apps/mirror/src/index.ts', '')
  const { status, stdout } = ci()
  expect(status).toBe(0)
  expect(stdout).toMatch(/The 9 files of changed components .*\n +test\/cli: .*\n +The extended/)
})

it('says so if the clone lacks the last commit that has passed', () => {
  write('.ci/shard', `1 ${'0'.repeat(40)}\n`)
  expect(ci('--list')).toMatchObject({ status: 0, stderr: expect.stringContaining('lacks') })
})

it('keeps the shard after a failure, and counts a selected file without a result as one', () => {
  for (const file of shardedFiles) write(file, failing)
  fs.rmSync(join(repository, coreFiles[0]!))
  markPassed()
  const { status, stdout } = ci()
  expect(status).toBe(1)
  expect(stdout).toContain(`failed: ${coreFiles[0]} did not run`)
  expect(stdout).toContain(`\n${fixedTestCount - 1} passed, 2 failed\n`)
  expect(read('.ci/shard')).toBe(turn)
})

it('counts an unhandled rejection as a failure', () => {
  write(
    simulation,
    `it('rejects', () => new Promise((done) => setTimeout(done, 0, [Promise.reject(1)])))`,
  )
  const { status, stdout } = ci()
  expect(status).toBe(1)
  expect(stdout).toContain(`\n${fixedTestCount + 1} passed, 1 failed\n`)
})

it('ends its tests when it is terminated', async () => {
  write(simulation, `it('hangs', () => new Promise(() => console.log('hanging')), 600_000)`)
  const child = spawn(join(repository, '.ci/run'), { env })
  let stdout = ''
  child.stdout.on('data', (chunk) => (stdout += chunk))
  await expect.poll(() => stdout, { timeout: 240_000 }).toContain('hanging')
  child.kill('SIGTERM')
  // The pipes stay open until Vitest has exited too.
  expect(await once(child, 'close')).toEqual([null, 'SIGTERM'])
})

it('ends at a failed unit test, and does not wait for downloads', () => {
  write('packages/unit.test.ts', failing)
  write('dev/prepare-tests.ts', 'setTimeout(() => {}, 300_000)')
  const { status, stdout, error } = ci()
  expect({ status, error }).toEqual({ status: 1, error: undefined })
  expect(stdout).toContain('failed: packages/unit.test.ts > fails\n  Error: broken on purpose')
  expect(stdout).toContain('the slow tests did not run\n0 passed')
  expect(read('.ci/shard')).toBe(turn)
})

it('ends at a failed static check', () => {
  write('check.js', 'process.exit(1)')
  const { status, stdout } = ci()
  expect(status).toBe(1)
  expect(stdout).toContain('failed: test/readme/readme.test.ts > npm run check')
  expect(stdout).toContain('the slow tests did not run')
})

it('--all --record runs and records every slow file, new ones included, and keeps the shard', () => {
  write('test/cli/test/new.test.ts', passing)
  const { status, stdout, stderr } = ci('--all', '--record')
  expect(status, stdout + stderr).toBe(0)
  const durations = JSON.parse(read('.ci/durations.json'))
  const files = [simulation, ...coreFiles, ...shardedFiles, 'test/cli/test/new.test.ts']
  expect(Object.keys(durations)).toEqual(files.sort())
  expect(Object.values(durations)).not.toContain(1800)
  expect(read('.ci/shard')).toBe(turn)
})

it('--record of one shard passes although the new durations change that shard', () => {
  const before = ci('--shard', '1', '--list').stdout
  const { status, stdout, stderr } = ci('--shard', '1', '--record')
  expect(status, stdout + stderr).toBe(0)
  expect(ci('--shard', '1', '--list').stdout).not.toBe(before)
})

it('--shard selects the simulations, the core and the files of that shard', () => {
  const listed = shardedFiles.flatMap((_, index) => {
    const files = ci('--list', '--shard', `${index + 1}`)
      .stdout.trim()
      .split('\n')
    expect(files.slice(0, -1)).toEqual([simulation, ...coreFiles])
    return files.slice(-1)
  })
  expect(listed.sort()).toEqual(shardedFiles.toSorted())
})

it.each([
  [['--shard', '0'], `--shard or .ci/shard must be between 1 and ${shardCount}, got "0"`],
  [['--shard', '99'], `--shard or .ci/shard must be between 1 and ${shardCount}, got "99"`],
  [['--shard', ''], `--shard or .ci/shard must be between 1 and ${shardCount}, got ""`],
  [['--shard'], '--shard needs a number'],
  [['--shard', '1', '--all'], 'expected one --shard or --all, got 2'],
  [['--since', 'absent'], '--since must name a commit, got "absent"'],
  [['--retry'], 'unknown option --retry; see --help'],
])('rejects %j', (args, message) => {
  expect(ci(...args)).toMatchObject({ status: 2, stderr: `.ci/run: ${message}\n` })
})
