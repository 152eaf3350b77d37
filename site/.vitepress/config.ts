import { readFileSync } from 'node:fs'
import { defineConfig, type MarkdownRenderer } from 'vitepress'
import { pagesDirectory, sidebarFile } from '../paths.ts'

/** Derives anchors as GitHub does, so that the same links work in the repository and here. */
function slugify(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')
}

/** Renders `mermaid` blocks as diagrams, and keeps Vue from evaluating `{{ }}` in inline code. */
function extendMarkdown({ renderer: { rules }, utils }: MarkdownRenderer): void {
  const { fence } = rules
  rules.fence = (tokens, index, ...rest) => {
    const { info, content = '' } = tokens[index] ?? {}
    if (info === 'mermaid') return `<MermaidDiagram source="${utils.escapeHtml(content)}" />`
    return fence?.(tokens, index, ...rest) ?? ''
  }
  rules.code_inline = (tokens, index) => {
    const code = utils.escapeHtml(tokens[index]?.content ?? '')
    // A long config key would push the other columns of its table out of view.
    return `<code v-pre>${code.length > 24 ? code.replace(/(?<=\w[./])(?=\w)/g, '<wbr>') : code}</code>`
  }
}

/** The search index and each bundle render every page, and highlighting is most of that work. */
function cacheHighlighting({ options }: MarkdownRenderer): void {
  const { highlight } = options
  const blocks = new Map<string, string>()
  options.highlight = (...block) => {
    const key = JSON.stringify(block)
    const html = blocks.get(key) ?? highlight?.(...block) ?? ''
    blocks.set(key, html)
    return html
  }
}

export default defineConfig({
  title: 'Naru',
  description: 'A Kafka-compatible event-streaming platform written in TypeScript',
  srcDir: pagesDirectory,
  outDir: 'dist',
  cacheDir: 'generated/cache',
  // Keeps the sidebars out of every page's HTML.
  metaChunk: true,
  ignoreDeadLinks: 'localhostLinks',
  head: [['link', { rel: 'icon', href: '/logo.svg' }]],
  markdown: {
    anchor: { slugify },
    // A bare URL is a placeholder, such as http://host:port.
    linkify: false,
    // Braces have no special meaning in plain Markdown. The API pages set anchors with `%{#id}`.
    attrs: { leftDelimiter: '%{' },
    preConfig: cacheHighlighting,
    config: extendMarkdown,
  },
  vite: { build: { chunkSizeWarningLimit: 4096, reportCompressedSize: false } },
  themeConfig: {
    logo: '/logo.svg',
    nav: [
      {
        text: 'Guides',
        link: '/tutorials/getting-started',
        activeMatch: '^/(tutorials|concepts|guides|examples)/',
      },
      { text: 'Reference', link: '/reference/guarantees', activeMatch: '^/reference/' },
      { text: 'API', link: '/api/', activeMatch: '^/api/' },
      { text: 'Internals', link: '/internals/architecture', activeMatch: '^/internals/' },
      { text: 'Changelog', link: '/changelog' },
    ],
    sidebar: JSON.parse(readFileSync(sidebarFile, 'utf8')),
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true } },
  },
})
