import { mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/sources.ts'

/** The contents of the `ts` code blocks in a Markdown text. */
export function codeBlocksOf(markdown: string): string[] {
  return [...markdown.matchAll(/^```ts\n([\s\S]*?)^```/gm)].map(([, code = '']) => code)
}

/** The `ts` code blocks of a page. */
export function programsOf(page: string): string[] {
  return codeBlocksOf(readFileSync(join(root, page), 'utf8'))
}

/** The `ts` code blocks of a page, concatenated. */
export function programOf(page: string): string {
  return programsOf(page).join('\n')
}

/** The `ts` code blocks of one `##` section of a page, concatenated. */
export function programOfSection(page: string, heading: string): string {
  const sections = readFileSync(join(root, page), 'utf8').split(/^## /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`))
  if (section === undefined) throw new Error(`${page} has no heading "${heading}"`)
  return codeBlocksOf(section).join('\n')
}

/** A temporary directory in the repository, where imports of `@naru` packages resolve. */
export function scratchDirectory() {
  const parent = join(root, '.scratch')
  mkdirSync(parent, { recursive: true })
  return mkdtempDisposableSync(join(parent, 'docs-'))
}
