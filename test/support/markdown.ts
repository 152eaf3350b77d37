import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from './sources.ts'

const read = (page: string) => readFileSync(join(root, page), 'utf8')
const proseOf = (page: string) => read(page).replace(/^```[\s\S]*?^```/gm, '')

/** All documentation pages, relative to the repository root. */
export function markdownPages(): string[] {
  const patterns = [
    '*.md',
    'docs/**/*.md',
    '{clients,clients/*,examples,examples/*,packages/*/*}/*.md',
    'site/README.md',
  ]
  return globSync(patterns, { cwd: root })
}

/** The links and repository paths in a page whose file or heading does not exist. */
export function brokenReferences(page: string): string[] {
  const links = [...proseOf(page).matchAll(/\]\((?!https?:)([^)]+)/g)].map(([, link = '']) =>
    link.startsWith('#') ? page + link : join(dirname(page), link),
  )
  const paths = read(page).match(/(?<![\w/])(packages|test|docs|dev)\/[\w./-]+\.(ts|md)\b/g) ?? []
  return [...links, ...paths]
    .filter((target) => !resolves(target))
    .map((target) => `${page}: ${target}`)
}

/** Whether a path from the repository root exists, and has the heading of its `#anchor`, if any. */
export function resolves(target: string): boolean {
  const [path = '', anchor] = target.split('#')
  if (!existsSync(join(root, path))) return false
  return anchor === undefined || anchorsOf(path).includes(anchor)
}

/** Derives anchors from headings as GitHub does. */
function anchorsOf(page: string): string[] {
  return [...proseOf(page).matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )
}
