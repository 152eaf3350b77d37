// Type-checks the `@example` blocks of the libraries, and the programs in their guides.
import { globSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { run } from '../support/run.ts'
import { root, sourceFiles } from '../support/sources.ts'
import {
  codeBlocksOf,
  programOf,
  programOfSection,
  programsOf,
  scratchDirectory,
} from './programs.ts'

/** The pages whose `ts` blocks form one program. */
const pages = [
  ...globSync('packages/sdk/*/README.md', { cwd: root }),
  'docs/reference/ADMIN.md',
  'docs/reference/DATA-MODEL.md',
  'docs/tutorials/FIRST-TEST.md',
  'docs/guides/TEST-CLUSTERS.md',
  'docs/guides/TRACING.md',
  'docs/guides/TYPED-TOPICS.md',
  'docs/guides/WRITING-CONNECTORS.md',
  'site/home.md',
]

/** Each block of these pages is a program of its own. */
const separatePrograms = ['docs/guides/QUEUES.md', 'docs/reference/STREAMS-DSL.md'].flatMap(
  (page) => programsOf(page).map((code, index) => [`${page}.${index}`, code]),
)

/** Each example is a complete program, named after the file and the line of its tag. */
const examples = sourceFiles()
  .filter(({ path }) => path.startsWith('packages/'))
  .flatMap(({ path, text }) =>
    [...text.matchAll(/@example\b[\s\S]*?(?=@example\b|\*\/)/g)].map((match) => ({
      name: `${path}.${text.slice(0, match.index).split('\n').length}`,
      blocks: codeBlocksOf(match[0].replace(/^ *\* ?/gm, '')),
    })),
  )

async function typeCheck(programs: Readonly<Record<string, string>>): Promise<string> {
  using directory = scratchDirectory()
  for (const [name, code] of Object.entries(programs)) {
    const file = join(directory.path, `${name}.ts`)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, code)
  }
  // An example may end with a declaration, to show the type of a result.
  const compilerOptions = { noUnusedLocals: false, declaration: false }
  const config = { extends: join(root, 'tsconfig.json'), include: ['.'], compilerOptions }
  writeFileSync(join(directory.path, 'tsconfig.json'), JSON.stringify(config))
  const tsc = join(root, 'node_modules/.bin/tsc')
  return await run(tsc, ['-p', directory.path], { timeoutMs: 240_000 }).catch(String)
}

it('every @example has one ts code block', () => {
  expect(examples).not.toEqual([])
  expect(examples.filter(({ blocks }) => blocks.length !== 1)).toEqual([])
})

it('the examples compile, and a wrong one does not', async () => {
  const output = await typeCheck({
    ...Object.fromEntries(examples.map(({ name, blocks }) => [name, blocks.join('')])),
    ...Object.fromEntries(pages.map((page) => [page, programOf(page)])),
    ...Object.fromEntries(separatePrograms),
    revenue: programOfSection('docs/guides/STREAMS.md', 'Compute hourly revenue'),
    wrong: "import { connect } from '@naru/client'\nawait connect(9092)",
  })
  expect(output.match(/\S+(?=: error)/g), output).toEqual([expect.stringMatching(/wrong\.ts\(2,/)])
})
