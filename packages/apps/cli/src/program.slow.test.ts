import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { loadAllCommands } from '@naru/cli-kit/program'
import { expect, it } from 'vitest'
import { executable } from './executable.ts'
import { sections } from './program.ts'

const commands = await loadAllCommands(Object.values(sections))

/** Prints the URL of each module that the process loads. */
const moduleLog = `data:text/javascript,${encodeURIComponent(`
  import { registerHooks } from 'node:module'
  registerHooks({ load: (url, context, next) => (console.error(url), next(url, context)) })
`)}`

async function stderrOf(line: string, flags: readonly string[] = []): Promise<string> {
  const running = promisify(execFile)(process.execPath, [...flags, executable, ...line.split(' ')])
  return (await running.catch((failed: { stderr: string }) => failed)).stderr
}

// Commander takes these names as strings, which `tsc` cannot check.
it('names only options of the same command in conflicts()', () => {
  const unknown = commands.flatMap(([path, { options }]) => {
    const names = options.map((option) => option.attributeName())
    const conflicts: string[] = options.flatMap((option) => Reflect.get(option, 'conflictsWith'))
    return conflicts.filter((name) => !names.includes(name)).map((name) => `${path}: ${name}`)
  })
  expect(unknown).toEqual([])
})

it.each([
  ['--help', []],
  ['topic --help', []],
  ['start --help', ['start']],
  ['registry start --help', ['service-start']],
])('loads neither other commands nor the client for naru %s', async (line, expected) => {
  const modules = await stderrOf(line, ['--import', moduleLog])
  expect(modules).toContain('/cli/src/program.ts')
  expect(modules.match(/(?<=\/cli\/src\/commands\/)[\w-]+/g) ?? []).toEqual(expected)
  expect(modules).not.toMatch(/\/packages\/(sdk|server)\//)
})

it.each([
  ['consume orders --from-beginning', 'Use -o start to consume from the beginning'],
  ['topic create --topic orders', 'Pass the topic name as a positional argument'],
  ['topic create orders --partition 3', 'Did you mean --partitions?'],
  ['topic list --every', '`naru topic list --help` shows the usage'],
  ['topic craete', 'Did you mean create?'],
])('suggests a fix for naru %s', async (line, hint) => {
  expect(await stderrOf(line)).toContain(hint)
})
