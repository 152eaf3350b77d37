// A package defines each of its terms once. Asterisks mark a definition, in a README or a comment.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { root, sourceFiles, workspaces } from './support/sources.ts'

interface Prose {
  readonly path: string
  readonly text: string
}

/** The lines of a source text that have only a comment, without their comment markers. */
function commentsOf(source: string): string {
  return source.match(/(?<=^ *(?:\/\*\*|\*|\/\/) ).*/gm)?.join('\n') ?? ''
}

/** The terms that a text defines, in lower case and without the "s" of a plural. */
function termsOf(text: string): string[] {
  const marked = /(?<![\w*/.\\])\*([a-z][\w'-]*(?:\s+[\w'-]+){0,3})\*(?![\w*])/gi
  return [...text.replace(/`[^`]*`/g, '').matchAll(marked)].map(([, term = '']) =>
    term.toLowerCase().replace(/\s+/g, ' ').replace(/s$/, ''),
  )
}

/** The terms with several definitions, as `term: path, path`. */
function repeatedTerms(texts: readonly Prose[]): string[] {
  const definitions = texts.flatMap(({ path, text }) =>
    termsOf(text).map((term) => ({ term, path })),
  )
  return [...Map.groupBy(definitions, ({ term }) => term)]
    .filter(([, places]) => places.length > 1)
    .map(([term, places]) => `${term}: ${places.map(({ path }) => path).join(', ')}`)
}

it('recognizes a second definition of a term', () => {
  const source = '/**\n * Lists *remote\n * logs* and *pages* in `a/*page*`.\n */\nx = a *page* b'
  expect(
    repeatedTerms([
      { path: 'README.md', text: '- *Remote log*: the uploaded records. **Pages** list them.' },
      { path: 'list.ts', text: commentsOf(source) },
    ]),
  ).toEqual(['remote log: README.md, list.ts'])
})

it('no package defines a term twice', () => {
  const sources = Map.groupBy(sourceFiles(), ({ packageName }) => packageName)
  const repeated = workspaces().flatMap(({ name, path }) => {
    const readme = join(path, 'README.md')
    return repeatedTerms([
      { path: readme, text: readFileSync(join(root, readme), 'utf8') },
      ...(sources.get(name) ?? []).map(({ path, text }) => ({ path, text: commentsOf(text) })),
    ])
  })
  expect(repeated, 'define the term under "Terms" in the README of its package').toEqual([])
})
