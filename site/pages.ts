/**
 * Converts the repository's files to pages. The project has no public repository to link to, so
 * the site contains docs/ and every file or directory that is reachable from it by links.
 */
import { existsSync, globSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, extname, join } from 'node:path'
import { entryPoints } from '../dev/entry-points.ts'
import { root } from './paths.ts'

export interface Page {
  /** The file or directory, relative to the repository root. */
  readonly path: string
  /** The URL path, without an extension. */
  readonly route: string
  readonly title: string
  readonly markdown: string
}

/** Matches code blocks and spans first, so that link syntax inside them is left alone. */
const codeOrLink = /^ *```[\s\S]*?^ *```|`[^`]*`|\]\((?!https?:|#)([^)\s]+)\)/gm
const image = /\.(png|svg)$/
const unlisted = /(^|\/)(node_modules|google)$|\.binpb$/
/** The listing of a larger directory names its source files without including them. */
const maxListedSources = 25
/** Syntax highlighters by file extension. Other files are shown as plain text. */
const languages = new Set(['go', 'json', 'proto', 'py', 'sh', 'sql', 'ts', 'yaml', 'yml'])

/** A link to the source of a library's entry point leads to its API reference. */
const apiRoutes = new Map(entryPoints().map(({ name, path }) => [path, apiRouteOf(name)]))

function apiRouteOf(entryPoint: string): string {
  return `${entryPoint.replace('@naru', '/api')}/index`
}

/** Throws if a link has no target. Images keep their path in the repository. */
export function collectPages(): { pages: Page[]; images: string[] } {
  // The loop also visits the paths that are added while it runs.
  const paths = new Set(globSync('docs/**/*.md', { cwd: root }).sort())
  const images = new Set<string>()
  const pages: Page[] = []

  function urlOf(link: string, directory: string): string {
    const [, relative = '', anchor = ''] = /^([^#]*)(.*)$/.exec(link) ?? []
    const target = join(directory, relative).replace(/\/$/, '')
    if (!existsSync(join(root, target))) throw new Error(`${directory}: ${link} does not exist`)
    if (image.test(target)) {
      images.add(target)
      return `/${target}`
    }
    const apiRoute = apiRoutes.get(target)
    if (apiRoute !== undefined) return `${apiRoute}.md`
    const readme = join(target, 'README.md')
    const path = existsSync(join(root, readme)) ? readme : target
    paths.add(path)
    return `${routeOf(path)}.md${anchor}`
  }

  for (const path of paths) {
    const directory = isDirectory(path) ? path : dirname(path)
    const text = markdownOf(path)
    const markdown = isSource(path)
      ? text
      : text.replace(codeOrLink, (code, link?: string) =>
          link === undefined ? code : `](${urlOf(link, directory)})`,
        )
    const title = /^# (.*)$/m.exec(markdown)?.[1] ?? path
    pages.push({ path, route: routeOf(path), title, markdown })
  }
  return { pages, images: [...images] }
}

const read = (path: string) => readFileSync(join(root, path), 'utf8')
const isDirectory = (path: string) => statSync(join(root, path)).isDirectory()
const isSource = (path: string) => !path.endsWith('.md') && !isDirectory(path)

function routeOf(path: string): string {
  if (path === 'docs/README.md') return '/contents'
  if (path === 'README.md') return '/overview'
  // VitePress takes a link that ends in a file extension for a download.
  if (isSource(path)) return `/source/${path.replaceAll('.', '-')}`
  const file = isDirectory(path) ? join(path, 'README.md') : path
  const route = file.replace(/^docs\/|\.md$/g, '').replace(/README$/, 'index')
  // /api is the generated reference; the repository's api/ holds the reports.
  return `/${route.toLowerCase().replace(/^api\//, 'api-reports/')}`
}

function markdownOf(path: string): string {
  const frontMatter = '---\nsearch: false\naside: false\n---'
  // An API report would repeat every search result of the API reference.
  if (path.endsWith('.api.md')) return `${frontMatter}\n\n${read(path)}`
  if (path.endsWith('.md')) return read(path)
  const content = isDirectory(path) ? listingOf(path) : codeBlockOf(path)
  return `${frontMatter}\n\n# ${path}\n\n${content}\n`
}

function listingOf(directory: string): string {
  const entries = entriesOf(directory)
  return entries
    .map((entry) => {
      if (entries.length > maxListedSources && isSource(join(directory, entry))) {
        return `- \`${entry}\``
      }
      const path = join(directory, entry)
      const title = entry.endsWith('.md') ? /^# (.*)$/m.exec(read(path))?.[1] : undefined
      return `- [${title ?? `\`${entry}\``}](${entry})`
    })
    .join('\n')
}

/** The files under a directory. A subdirectory that has a README is represented by it. */
function entriesOf(directory: string): string[] {
  return readdirSync(join(root, directory))
    .filter((name) => !unlisted.test(name))
    .flatMap((name) => {
      const path = join(directory, name)
      if (!isDirectory(path) || existsSync(join(root, path, 'README.md'))) return name
      return entriesOf(path).map((entry) => join(name, entry))
    })
}

function codeBlockOf(path: string): string {
  const extension = extname(path).slice(1)
  // The file may itself contain fences of three backticks.
  const fence = '`````'
  return `${fence}${languages.has(extension) ? extension : ''}\n${read(path).trimEnd()}\n${fence}`
}
