// Every guarantee in docs/reference/GUARANTEES.md names a test that exists, and that CI runs.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { importsOf, root, sourceFiles } from './support/sources.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')
const page = read('docs/reference/GUARANTEES.md')
/** A guarantee is an item of a top-level list, and its tests are the items nested in it. */
const guarantees = page.match(/^- .*(\n {2}.*)*/gm) ?? []
const citations = page.match(/^ +- .*/gm) ?? []

/** A test file and its shared suites, which are the modules that it imports from beside it. */
function sourcesOf(path: string): string {
  const suites = importsOf(read(path)).filter((target) => target.startsWith('./'))
  return [path, ...suites.map((target) => join(dirname(path), target))].map(read).join('\n')
}

/** Matches the first argument of a call that is not skipped. `…` matches a parameter. */
function titlePattern(title: string): RegExp {
  const parameter = String.raw`(?:%[\w#]|\$\{\w+\}|\$[\w.]+)`
  const text = title.split('…').map(RegExp.escape).join(parameter)
  return new RegExp(String.raw`(?<!\.skip)\(\s*(['"\x60])${text}\1,`)
}

interface Citation {
  readonly path: string
  readonly title: string
}

function runsInCi({ path, title }: Citation): boolean {
  if (path !== 'test/readme/readme.test.ts') return titlePattern(title).test(sourcesOf(path))
  // The titles of that file are the commands of its pages.
  return ['README.md', 'docs/tutorials/GETTING-STARTED.md'].some((file) =>
    read(file).includes(title),
  )
}

it('every guarantee names a test', () => {
  expect(guarantees).not.toEqual([])
  expect(guarantees.filter((guarantee) => !guarantee.includes('\n  - '))).toEqual([])
})

it.each(citations)('%s exists and runs in CI', (citation) => {
  const [, path = '', title = ''] = /^ {2}- `(.+?)`: "(.+)"$/.exec(citation) ?? []
  expect(path).toMatch(/^(test|packages\/[\w-]+\/[\w-]+\/src)\/.+\.test\.ts$/)
  expect(runsInCi({ path, title }), `no test has the title "${title}"`).toBe(true)
})

it('no test runs only in the extended tier', () => {
  const condition = /\b(runIf|skipIf|skip|each)(<.*>)?\(.*\bisExtended\b/
  const files = sourceFiles().filter(({ isTest, text }) => isTest && condition.test(text))
  expect(files.map(({ path }) => path)).toEqual([])
})
