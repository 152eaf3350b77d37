// Usage: npm run docs:build
// Writes the documentation site to site/dist. See README.md in this directory.
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'vitepress'
import { generateApiReference } from './api-reference.ts'
import { collectPages } from './pages.ts'
import { generatedDirectory, pagesDirectory, root, sidebarFile, siteDirectory } from './paths.ts'
import { sidebarsOf } from './sidebar.ts'

function write(path: string, content: string | Buffer): void {
  const file = join(pagesDirectory, path)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, content)
}

rmSync(generatedDirectory, { recursive: true, force: true })

const { pages, images } = collectPages()
for (const { route, markdown } of pages) write(`${route}.md`, markdown)
for (const path of images) write(path, readFileSync(join(root, path)))
write('index.md', readFileSync(join(siteDirectory, 'home.md')))

const apiSidebar = await generateApiReference()
writeFileSync(sidebarFile, JSON.stringify(sidebarsOf(pages, apiSidebar)))

// Bundling Mermaid would double the build time, so the theme loads its prebuilt script.
const mermaid = fileURLToPath(import.meta.resolve('mermaid/dist/mermaid.min.js'))
cpSync(mermaid, join(pagesDirectory, 'public/mermaid.min.js'))
cpSync(join(root, 'packages/apps/console/ui/logo.svg'), join(pagesDirectory, 'public/logo.svg'))

// VitePress links Vue into the node_modules of the working directory, unless it is installed there.
process.chdir(siteDirectory)
await build(siteDirectory)
