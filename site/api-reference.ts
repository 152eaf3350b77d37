/**
 * Generates the API reference. TypeDoc needs the compiler API of TypeScript 6, so it reads the
 * declarations that the project's own compiler emits.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  Application,
  Comment,
  type Context,
  Converter,
  PageEvent,
  ReflectionKind,
  TSConfigReader,
  type TypeDocOptions,
  TypeScript,
} from 'typedoc'
import { load, type NavigationItem, type PluginOptions } from 'typedoc-plugin-markdown'
import type { DefaultTheme } from 'vitepress'
import { entryPoints } from '../dev/entry-points.ts'
import { documentationGaps, supportingTypes } from './api-gaps.ts'
import { generatedDirectory, pagesDirectory, root } from './paths.ts'

const declarations = join(generatedDirectory, 'declarations')
const navigationFile = join(generatedDirectory, 'api-navigation.json')

const declarationOf = (source: string) => join(declarations, source.replace(/\.ts$/, '.d.ts'))

const contentOptions = {
  readme: 'none',
  disableSources: true,
  excludeExternals: true,
  excludeInternal: true,
  excludePrivate: true,
  excludeProtected: true,
  skipErrorChecking: true,
  sort: ['source-order'],
  groupOrder: ['Functions', 'Classes', 'Variables', 'Constructors', 'Properties', '*', 'Modules'],
  // `documentationGaps` replaces the check for comments.
  validation: { notDocumented: false, notExported: true, invalidLink: true },
  internalModule: supportingTypes,
}

const markdownOptions = {
  entryFileName: 'index',
  excludeScopesInPaths: true,
  membersWithOwnFile: ['Class'],
  navigationJson: navigationFile,
  hidePageHeader: true,
  hideBreadcrumbs: true,
  expandObjects: true,
  useCodeBlocks: true,
  useCustomAnchors: true,
  useHTMLEncodedBrackets: true,
  sanitizeComments: true,
  pageTitleTemplates: { member: '{name}' },
  indexFormat: 'table',
  parametersFormat: 'table',
  propertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  tableColumnSettings: { hideModifiers: true, hideInherited: true, hideOverrides: true },
} satisfies PluginOptions

/** Headings that recur under every member, and would crowd the outline and the search results. */
const label =
  /^#+ (Example|Extends|Extended by|Implements|Parameters|Returns|Throws|Type Parameters)$/gm
const provenance = /^#+ (Implementation of|Inherited from|Overrides)\n\n(```[\s\S]*?```|.*)\n/gm

/**
 * Writes the pages and returns their sidebar. Throws if the documentation has gaps, or if a
 * `{@link}` has no target.
 */
export async function generateApiReference(): Promise<DefaultTheme.SidebarItem[]> {
  const libraries = entryPoints()
  emitDeclarations(libraries.map(({ path }) => path))
  const options = {
    ...contentOptions,
    ...markdownOptions,
    plugin: [load, 'typedoc-plugin-missing-exports'],
    name: 'API reference',
    tsconfig: join(declarations, 'tsconfig.json'),
    entryPoints: libraries.map(({ path }) => declarationOf(path)),
    sortEntryPoints: false,
    out: join(pagesDirectory, 'api'),
  }
  const app = await Application.bootstrapWithPlugins(options as TypeDocOptions, [
    new TSConfigReader(),
  ])
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    // The modules are in the order of the entry points, and are named after their files.
    for (const [index, module] of (context.project.children ?? []).entries()) {
      module.name = libraries[index]?.name ?? module.name
    }
    adjustReflections(context)
  })
  app.renderer.on(PageEvent.END, (page) => {
    const contents = page.contents ?? ''
    page.contents = contents
      .replace(/^(#+ .*) (\{#[^}]*\})$/gm, (_, heading, id) => `${heading} %${id}`)
      .replace(provenance, '')
      .replace(/^#+ (Get|Call) Signature\n/gm, '')
      .replace(label, '**$1**')
  })

  const project = await app.convert()
  if (project === undefined) throw new Error('TypeDoc could not read the declarations')
  // Members keep their order in the source, but a library's many types are found by name.
  for (const { title, children } of project.children?.flatMap(({ groups = [] }) => groups) ?? []) {
    if (title !== 'Functions') children.sort((a, b) => a.name.localeCompare(b.name))
  }
  app.validate(project)
  for (const gap of documentationGaps(project)) app.logger.warn(gap)
  await app.generateOutputs(project)
  if (app.logger.hasErrors() || app.logger.hasWarnings()) {
    throw new Error('The API documentation is incomplete; see the messages above')
  }
  const navigation: NavigationItem[] = JSON.parse(readFileSync(navigationFile, 'utf8'))
  return [{ text: 'All libraries', link: '/api/' }, ...navigation.map(sidebarItemOf)]
}

function adjustReflections(context: Context): void {
  for (const reflection of Object.values(context.project.reflections)) {
    if (reflection.name === '__namedParameters') reflection.name = 'options'
    // TypeDoc shows a class that is exported only as a type as an interface, without its own page.
    const flags = context.getSymbolFromReflection(reflection)?.flags ?? 0
    const isExported = reflection.parent?.name !== supportingTypes
    if (reflection.kindOf(ReflectionKind.Interface) && flags & TypeScript.SymbolFlags.Class) {
      if (isExported) reflection.kind = ReflectionKind.Class
    }
    if (reflection.isDeclaration() && reflection.name === supportingTypes) {
      const text =
        'Types that appear in signatures of this library, but cannot be imported from it.'
      reflection.comment = new Comment([{ kind: 'text', text }])
    }
  }
}

/** Also writes a tsconfig.json that resolves each workspace to its declarations. */
function emitDeclarations(entries: readonly string[]): void {
  const exported = entryPoints(({ exports }) => Object.keys(exports))
  const configure = (files: readonly string[], paths: object) => {
    const compilerOptions = { rootDir: root, typeRoots: [join(root, 'node_modules/@types')], paths }
    const config = { extends: join(root, 'tsconfig.json'), include: [], files, compilerOptions }
    writeFileSync(join(declarations, 'tsconfig.json'), JSON.stringify(config))
  }
  const pathsTo = (fileOf: (source: string) => string) =>
    Object.fromEntries(exported.map(({ name, path }) => [name, [fileOf(path)]]))
  const sourceOf = (source: string) => join(root, source)

  mkdirSync(declarations, { recursive: true })
  // The compiler emits nothing for a module that it reaches through node_modules.
  configure(entries.map(sourceOf), pathsTo(sourceOf))
  const flags = ['--noEmit', 'false', '--noCheck', '--emitDeclarationOnly', '--stripInternal']
  execFileSync(join(root, 'node_modules/.bin/tsc'), [...flags, '--outDir', '.'], {
    cwd: declarations,
    stdio: 'inherit',
  })
  configure(entries.map(declarationOf), pathsTo(declarationOf))
}

/** A library lists its own page, and then its classes and supporting types by name. */
function sidebarItemOf({ title, path, children = [] }: NavigationItem): DefaultTheme.SidebarItem {
  const overview = { text: 'Functions and types', link: linkOf(path) }
  return { text: title, collapsed: true, items: [overview, ...pageItemsOf(children)] }
}

/** Omits the headings, such as "Classes", under which TypeDoc groups the pages. */
function pageItemsOf(items: readonly NavigationItem[]): DefaultTheme.SidebarItem[] {
  return items
    .toSorted((a, b) => (a.title < b.title ? -1 : 1))
    .flatMap(({ title, path, children }) => {
      if (!path) return pageItemsOf(children ?? [])
      const item = { text: title, link: linkOf(path) }
      return children ? { ...item, collapsed: true, items: pageItemsOf(children) } : item
    })
}

const linkOf = (file: NavigationItem['path']) => `/api/${file}`
