/** Derives the sidebars from docs/README.md, so that the table of contents exists once. */
import type { DefaultTheme } from 'vitepress'
import type { Page } from './pages.ts'

type Item = DefaultTheme.SidebarItem

/** The URL prefixes at which each `##` section of docs/README.md is the sidebar. */
const sectionPrefixes: Readonly<Record<string, readonly string[]>> = {
  Guides: ['/tutorials/', '/concepts/', '/guides/', '/examples/', '/contents'],
  Reference: ['/reference/', '/performance'],
  Internals: ['/internals/'],
}

/** Without the extension, VitePress would not recognize an index page as the current one. */
const linkOf = (route: string) => `${route}.md`

/** Returns the sidebars by URL prefix. Throws if docs/README.md omits a page of docs/. */
export function sidebarsOf(pages: readonly Page[], api: Item[]): Record<string, Item[]> {
  const contents = pages.find(({ route }) => route === '/contents') as Page
  const unlisted = new Set(pages.filter((page) => page !== contents))
  const sidebars: Record<string, Item[]> = { '/api/': api }
  const overview = { text: 'All documentation', link: contents.route }

  /** A link to a directory also lists the pages in it. */
  function itemOf(text: string, link: string): Item {
    const prefix = link.endsWith('/index') ? link.slice(0, -'index'.length) : undefined
    const items: Item[] = []
    for (const page of unlisted) {
      const isChild = prefix !== undefined && page.route.startsWith(prefix)
      if (page.route !== link && !isChild) continue
      unlisted.delete(page)
      if (page.route !== link) items.push({ text: page.title, link: linkOf(page.route) })
    }
    const item = { text, link: linkOf(link) }
    return items.length > 0 ? { ...item, items, collapsed: true } : item
  }

  for (const [name, section] of splitAt('##', contents.markdown)) {
    const prefixes = sectionPrefixes[name]
    if (prefixes === undefined) throw new Error(`docs/README.md has an unknown section: ${name}`)
    const groups = splitAt('###', section).map(([text, list]) => ({
      text,
      items: [...list.matchAll(/^- \[(.*?)\]\((.*?)\.md\)/gm)].map(([, label = '', link = '']) =>
        itemOf(label, link),
      ),
    }))
    for (const prefix of prefixes) sidebars[prefix] = [...groups, overview]
  }

  const omitted = [...unlisted]
    .map(({ path }) => path)
    .filter((path) => /^docs\/.*\.md$/.test(path))
  if (omitted.length > 0) throw new Error(`docs/README.md does not list ${omitted.join(', ')}`)
  return { ...sidebars, '/': repositorySidebar([...unlisted]) }
}

/** The title and the body of each section that starts with this heading marker. */
function splitAt(marker: string, markdown: string): [string, string][] {
  const [, ...sections] = markdown.split(new RegExp(`^${marker} `, 'm'))
  return sections.map((section) => [section.slice(0, section.indexOf('\n')), section])
}

/** Pages from outside docs/, grouped by their top-level directory. */
function repositorySidebar(pages: readonly Page[]): Item[] {
  const entries = pages
    .map(({ path, route }) => ({ name: path.replace('/README.md', ''), link: linkOf(route) }))
    .sort((a, b) => a.name.localeCompare(b.name))
  const groups = Map.groupBy(entries, ({ name }) => /^[a-z]+(?=\/|$)/.exec(name)?.[0])
  return [...groups].map(([directory, members]) => ({
    text: directory ?? 'Repository root',
    collapsed: true,
    items: members.map(({ name, link }) => ({ text: name.replace(`${directory}/`, ''), link })),
  }))
}
