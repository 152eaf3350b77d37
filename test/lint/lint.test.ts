// Checks Python, Go and shell. Biome and tsc check TypeScript, in `npm run check`.
import { execFile, execFileSync } from 'node:child_process'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { root } from '../support/sources.ts'
import { pythonTools, shellCheck, staticcheck } from './tools.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')
const unchecked = read('test/lint/unchecked.txt')
  .split('\n')
  .filter((line) => /^[^#]/.test(line))
const generated = /_pb2|\.pb\.go$/
const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
const files = execFileSync('git', listing, { cwd: root, encoding: 'utf8' })
  .split('\0')
  .filter((path) => statSync(join(root, path), { throwIfNoEntry: false })?.isFile())
  .filter((path) => !unchecked.includes(path) && !generated.test(path))

let tools: { python: string; staticcheck: string; shellCheck: string }

beforeAll(async () => {
  tools = {
    python: await pythonTools(),
    staticcheck: await staticcheck(),
    shellCheck: await shellCheck(),
  }
})

/** Returns the output of a program that fails, or else nothing. */
function complaintOf(program: string, args: readonly string[], cwd = root): Promise<string> {
  return new Promise((done) => {
    execFile(program, args, { cwd }, (error, stdout, stderr) =>
      done(error === null ? '' : stdout + stderr || error.message),
    )
  })
}

it.each([['check'], ['format', '--check']])('Python passes ruff %s', async (...command) => {
  const options = ['--no-cache', '--config', join(root, 'clients/python/pyproject.toml')]
  const paths = files.filter((path) => path.endsWith('.py')).map((path) => join(root, path))
  const args = [...command, ...options, ...paths]
  const library = join(root, 'clients/python')
  expect(await complaintOf(join(tools.python, 'ruff'), args, library)).toBe('')
})

it("the Python library's source passes mypy", async () => {
  const args = ['--cache-dir', join(root, 'node_modules/.cache/mypy')]
  expect(await complaintOf(join(tools.python, 'mypy'), args, join(root, 'clients/python'))).toBe('')
})

const goFiles = files.filter((path) => path.endsWith('.go'))

function isInModule(directory: string): boolean {
  if (existsSync(join(root, directory, 'go.mod'))) return true
  return directory !== '.' && isInModule(dirname(directory))
}

it.each([...Map.groupBy(goFiles, dirname)])(
  'Go in %s passes its checks',
  async (directory, paths) => {
    // A file outside of any module may still import the library.
    const [cwd, targets] = isInModule(directory)
      ? [join(root, directory), ['.']]
      : [join(root, 'clients/go'), paths.map((path) => join(root, path))]
    const output =
      (await complaintOf('go', ['vet', ...targets], cwd)) +
      (await complaintOf(tools.staticcheck, targets, cwd))
    // These tools check whole packages, which may also have older files.
    const isChecked = (line: string) =>
      !unchecked.includes(relative(root, resolve(cwd, line.replace(/:\d.*/, ''))))
    expect(output.split('\n').filter((line) => /^[^#\s]/.test(line) && isChecked(line))).toEqual([])
  },
)

it('Go is formatted', () => {
  expect(execFileSync('gofmt', ['-l', ...goFiles], { cwd: root, encoding: 'utf8' })).toBe('')
})

it('shell scripts pass ShellCheck', async () => {
  const isScript = (path: string) =>
    /\.(ba)?sh$/.test(path) ||
    (!basename(path).includes('.') && /^#!.*\b(ba|da)?sh\b/.test(read(path)))
  const scripts = files.filter(isScript)
  expect(scripts.length > 0 ? await complaintOf(tools.shellCheck, scripts) : '').toBe('')
})

it('exempts only files that exist', () => {
  expect(unchecked.filter((path) => !existsSync(join(root, path)))).toEqual([])
})
