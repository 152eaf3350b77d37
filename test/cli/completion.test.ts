// Presses Tab in the real shells, and compares their offers with the `--help` of every command.
import { execFile, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type CommandUnknownOpts, loadAllCommands, loadCommands } from '@naru/cli-kit/program'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { program, sections } from '../../packages/apps/cli/src/program.ts'
import { commandsOf } from '../support/guide-examples.ts'
import { isInstalled } from '../support/installed.ts'
import { root } from '../support/sources.ts'

const run = promisify(execFile)
const home = mkdtempSync(join(tmpdir(), 'naru completion-'))
const cwd = join(home, 'project')
const files = ['one.txt', 'two.txt']
const env = { HOME: home, PATH: `${home}/.local/bin:${process.env['PATH']}`, TERM: 'xterm' }

/** By command line, the words that may replace its last word. */
const expected = new Map<string, readonly string[]>([
  ['naru help topic d', ['delete', 'delete-records', 'describe']],
  ['naru --color never to', ['top', 'topic']],
  ['naru topic list -b localhost:9092 --format=j', ['json']],
  ['naru produce -b localhost:9092 --key=k orders ', files],
  ["naru produce -k 'a b' orders o", ['one.txt']],
  ['naru connect create one.txt t', ['two.txt']],
  ['naru start --config=o', ['one.txt']],
  ['naru topic create ', []],
  ['naru topic create list --par', ['--partitions']],
  ['naru group seek g --to -1h --dr', ['--dry-run']],
  ['naru acl add --operation read wr', ['write']],
  ['naru acl add --operation read --pre', ['--prefix']],
  ['naru sql --exe', ['--execute']],
  ['naru dev --with re', ['registry', 'rest']],
  ['naru completion ', ['bash', 'fish', 'zsh']],
])

beforeAll(async () => {
  mkdirSync(cwd)
  for (const file of files) writeFileSync(join(cwd, file), '')
  const leaves = (await loadAllCommands(Object.values(sections))).map(([path]) => path.split(' '))
  const groups = new Set(leaves.map((path) => path.slice(0, -1).join(' ')))
  for (const path of [
    ...leaves,
    ...groups.values().map((group) => group.split(' ').filter(Boolean)),
  ])
    addExpectations(['naru', ...path].join(' '), await helpOf(path))

  // Follow the guide, in a new home directory.
  const steps = [
    ...commandsOf('docs/guides/INSTALL.md', 'The naru command'),
    ...commandsOf('docs/reference/COMMAND-LINE.md', 'Shell completion'),
  ]
  await run('sh', ['-ec', steps.join('\n')], { cwd: root, env })
})

afterAll(() => rmSync(home, { recursive: true }))

async function helpOf(path: readonly string[]): Promise<string> {
  const tree = program()
  await loadCommands(tree, path)
  const child = (parent: CommandUnknownOpts, name: string) =>
    parent.commands.find((command) => command.name() === name) as CommandUnknownOpts
  const command = path.reduce(child, tree.root)
  return command.configureHelp({ showGlobalOptions: true, helpWidth: 10_000 }).helpInformation()
}

function addExpectations(line: string, help: string): void {
  const options = [...help.matchAll(/^ {2}(?:(-\w), )?(--[\w-]+)(?: <(\S+)>)? +(.*)/gm)]
  // The group also takes the options of its default command.
  if (line !== 'naru sql')
    expected.set(
      `${line} --`,
      options.map(([, , long]) => long as string),
    )
  const subcommands = help.match(/(?<=^ {2})[a-z][\w-]*/gm) ?? []
  if (/^Usage: .*\[command\]/.test(help)) expected.set(`${line} `, subcommands)
  if (/^Usage: .* \[options\] <(file|directory)/.test(help)) expected.set(`${line} `, files)
  for (const [, short, long, placeholder = '', text = ''] of options) {
    const choices =
      /\(choices: (.*?)(, default|\))/.exec(text)?.[1] ?? /(.*"help") describes/.exec(text)?.[1]
    const values = /^(file|path)$/.test(placeholder) ? files : choices?.match(/[\w-]+/g)
    if (!values) continue
    for (const flag of [short, long]) if (flag) expected.set(`${line} ${flag} `, values)
  }
}

/**
 * Types each line on a terminal, inserts all completions and runs it. `naru` is a function that
 * prints its arguments, so the script could not call the program.
 */
async function typeLines(shell: string, setup: string, insertAll: string, lines: string[]) {
  const child = spawn('script', ['-qec', `exec ${shell} -i`, '/dev/null'], { cwd, env })
  onTestFinished(() => void child.kill('SIGKILL'))
  const chunks = child.stdout.setEncoding('utf8')[Symbol.asyncIterator]()
  const enter = async (keys: string) => {
    child.stdin.write(`${keys}\r`)
    for (let output = ''; ;) {
      const { value, done } = await chunks.next()
      if (done) throw new Error(`${shell} exited after ${keys}: ${output}`)
      output += value
      const words = /<<(.*)>>[\s\S]*READY/.exec(output)?.[1]
      if (words !== undefined) return words.split('|')
    }
  }
  await enter(`${setup}; PS1=REA''DY; naru() { local IFS='|'; echo "<""<$*>"">"; }; naru`)
  const results: string[][] = []
  for (const line of lines) {
    const typed = line.match(/'.*?'|\S+/g)?.length ?? 0
    const words = await enter(line + insertAll)
    results.push(words.slice(typed - (line.endsWith(' ') ? 1 : 2)))
  }
  return results
}

const shells: Record<string, (lines: string[]) => Promise<string[][]>> = {
  bash: (lines) => typeLines('bash', ':', '\x1b*', lines),
  zsh(lines) {
    const setup = [
      'zle -C all complete-word _generic',
      "zstyle ':completion:all:*' completer _all_matches _complete",
      "zstyle ':completion:all:*' insert true",
      "bindkey '^Xa' all",
    ]
    return typeLines('zsh', setup.join('; '), '\x18a', lines)
  },
  async fish(lines) {
    const script = 'function naru; end; for line in $argv; complete -C $line; echo @; end'
    const { stdout } = await run('fish', ['-c', script, ...lines], { cwd, env })
    return stdout.split('@\n').map((offers) => offers.match(/^[^\t\n]+/gm) ?? [])
  },
}

describe.each(Object.entries(shells))('%s', (shell, complete) => {
  it.skipIf(!isInstalled(shell) || !isInstalled('script'))(
    'completes the subcommands, options and values of every command',
    async () => {
      const lines = [...expected.keys()]
      expect(lines.length).toBeGreaterThan(400)
      const offers = await complete(lines)
      const normalize = (words: readonly string[] = []) =>
        [...new Set(words.map((word) => word.replace(/^--\w+=/, '')))].sort()
      const actual = lines.map((line, index) => [line, normalize(offers[index])])
      expect(Object.fromEntries(actual)).toEqual(
        Object.fromEntries([...expected].map(([line, words]) => [line, normalize(words)])),
      )
    },
  )
})
