import { Command } from '@commander-js/extra-typings'
import { expect, it } from 'vitest'
import { loadAllCommands, loadCommands, summarize } from './command-tree.ts'
import { createProgram } from './run-program.ts'

async function setUp({ hasSummaries = true } = {}) {
  const loaded: string[] = []
  const ran: string[] = []
  const leaf = (name: string) => async () => {
    loaded.push(name)
    const command = new Command(name)
      .description(`run ${name}`)
      .argument('[files...]')
      .option('-f, --file <path>')
      .action(() => void ran.push(name))
    return { command }
  }
  const commands = {
    dev: leaf('dev'),
    topic: { description: 'topics', commands: { list: leaf('list'), set: leaf('set') } },
    sql: {
      description: 'SQL',
      commands: { start: leaf('start'), shell: leaf('shell') },
      defaultCommand: 'shell',
    },
  }
  const all = await loadAllCommands([commands])
  const summaries = Object.fromEntries(all.map(([path, command]) => [path, summarize(command)]))
  loaded.length = 0
  const root = createProgram('naru')
  const program = {
    root,
    sections: { 'Commands:': commands },
    summaries: hasSummaries ? summaries : {},
  }
  return { program, root, loaded, ran }
}

it.each([
  ['dev', 'dev'],
  ['dev topic', 'dev'],
  ['topic set list', 'set'],
  ['--color auto topic list', 'list'],
  ['sql start', 'start'],
  ['sql', 'shell'],
])('loads and runs only the selected command of "%s"', async (line, name) => {
  const { program, root, loaded, ran } = await setUp()
  await loadCommands(program, line.split(' '))
  await root.parseAsync(line.split(' '), { from: 'user' })
  expect({ loaded, ran }).toEqual({ loaded: [name], ran: [name] })
})

it('runs the default command if an option value is the name of a sibling', async () => {
  const { program, root, ran } = await setUp()
  const args = ['sql', '-f', 'start']
  await loadCommands(program, args)
  await root.parseAsync(args, { from: 'user' })
  expect(ran).toEqual(['shell'])
})

it('lists commands from their summaries exactly as from their modules', async () => {
  const [lazy, eager] = [await setUp(), await setUp({ hasSummaries: false })]
  const helpOf = async ({ program, root }: typeof lazy) => {
    await loadCommands(program, ['help', 'topic'])
    const topic = root.commands.find((command) => command.name() === 'topic')
    return `${root.helpInformation()}${topic?.helpInformation()}`
  }
  const help = await helpOf(lazy)
  expect(help).toMatch(/set \[files\.\.\.\] +run set/)
  expect(help).toBe(await helpOf(eager))
  expect(lazy.loaded).toEqual([])
})

it('rejects a module that declares another name than its entry', async () => {
  const table = { list: async () => ({ command: new Command('ls') }) }
  await expect(loadAllCommands([table])).rejects.toThrow('must declare that name, got ls')
})
