import { join } from 'node:path'

export const siteDirectory = import.meta.dirname
export const root = join(siteDirectory, '..')
/** Intermediate files. Every build replaces this directory. */
export const generatedDirectory = join(siteDirectory, 'generated')
/** The Markdown that VitePress reads. */
export const pagesDirectory = join(generatedDirectory, 'pages')
export const sidebarFile = join(generatedDirectory, 'sidebar.json')
