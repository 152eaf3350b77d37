/**
 * Moves compiled modules into their tarballs. It follows imports from the entry points, so tests,
 * test helpers and declarations that no export refers to are left out.
 */
import { dirname, join, relative } from 'node:path'
import type { Tarball } from './tarballs.ts'
import { isOwn, unscoped, type Workspace } from './workspaces.ts'

export interface LinkedTarball {
  /** Text by path within the tarball. */
  readonly files: Map<string, string>
  /** Modules by subpath, without an extension. */
  readonly exports: Map<string, string>
}

interface Placement {
  readonly workspace: Workspace
  readonly tarball: Tarball
}

type Extension = '.js' | '.d.ts'

/** A module, as its path from the repository root without an extension. */
type Module = string

/**
 * The compiler prints an import or export declaration on one line. Comment lines are skipped,
 * because the imports of their examples are meant for the reader.
 */
const commentLine = /^\s*(\/?\*|\/\/)/
const specifiers =
  /(?<=^(?:import|export)\b.*\bfrom ['"]|^import ['"]|\bimport(?:\.meta\.resolve)?\(['"])[^'"]+/g

/** The directory of a workspace within its tarball. Paths within a workspace stay valid. */
export function directoryOf({ workspace, tarball }: Placement): string {
  return workspace === tarball.main ? '.' : unscoped(workspace.name)
}

export class Linker {
  readonly #placements: readonly Placement[]
  readonly #readCompiled: (path: string) => string
  readonly #linked = new Map<Tarball, LinkedTarball>()
  readonly #queue = new Map<string, { module: Module; extension: Extension }>()

  /** `readCompiled` returns the compiler's output for a path from the repository root. */
  constructor(tarballs: readonly Tarball[], readCompiled: (path: string) => string) {
    this.#readCompiled = readCompiled
    this.#placements = tarballs.flatMap((tarball) =>
      tarball.members.map((workspace) => ({ workspace, tarball })),
    )
  }

  /** Includes a module that is run or loaded by its path. */
  addScript(workspace: Workspace, file: string): void {
    this.#include(moduleOf(join(workspace.path, file)), '.js')
  }

  /** Exports a subpath of a workspace from its tarball, and returns the specifier that it has. */
  addExport(workspace: Workspace, subpath: string): string {
    const module = exportedModule(workspace, subpath)
    const { tarball } = this.#placementOf(module)
    const prefix = tarball.main === undefined ? '.' : 'internal'
    const released =
      workspace === tarball.main ? subpath : `./${join(prefix, unscoped(workspace.name), subpath)}`
    this.#outputOf(tarball).exports.set(released, `./${this.#releasedPath(module)}`)
    this.#include(module, '.js')
    this.#include(module, '.d.ts')
    return join(tarball.name, released)
  }

  link(): ReadonlyMap<Tarball, LinkedTarball> {
    for (const { module, extension } of this.#queue.values()) {
      const rewrite = (specifier: string) => this.#rewrite(specifier, module, extension)
      const text = this.#readCompiled(module + extension)
        .split('\n')
        .map((line) => (commentLine.test(line) ? line : line.replace(specifiers, rewrite)))
        .join('\n')
      const { files } = this.#outputOf(this.#placementOf(module).tarball)
      files.set(this.#releasedPath(module) + extension, text)
    }
    return this.#linked
  }

  #rewrite(specifier: string, importer: Module, extension: Extension): string {
    const { tarball } = this.#placementOf(importer)
    let target: Module
    if (isOwn(specifier)) {
      const [scope, name, ...path] = specifier.split('/')
      const subpath = ['.', ...path].join('/')
      const owner = this.#placements.find(({ workspace }) => workspace.name === `${scope}/${name}`)
      if (owner === undefined) throw new Error(`${importer} imports unreleased ${specifier}`)
      if (owner.tarball !== tarball) return this.addExport(owner.workspace, subpath)
      target = exportedModule(owner.workspace, subpath)
    } else if (specifier.startsWith('.')) {
      target = moduleOf(join(dirname(importer), specifier))
      if (this.#placementOf(target).tarball !== tarball) {
        throw new Error(`${importer}${extension} refers to ${target} of another tarball by path`)
      }
    } else {
      return specifier
    }
    this.#include(target, extension)
    const path = relative(dirname(this.#releasedPath(importer)), this.#releasedPath(target))
    return `${path.startsWith('../') ? '' : './'}${path}.js`
  }

  #include(module: Module, extension: Extension): void {
    this.#queue.set(module + extension, { module, extension })
  }

  #placementOf(module: Module): Placement {
    const placement = this.#placements.find(({ workspace }) =>
      module.startsWith(`${workspace.path}/`),
    )
    if (placement === undefined) throw new Error(`${module} is in no released workspace`)
    return placement
  }

  #releasedPath(module: Module): string {
    const placement = this.#placementOf(module)
    return join(directoryOf(placement), relative(placement.workspace.path, module))
  }

  #outputOf(tarball: Tarball): LinkedTarball {
    const output = this.#linked.get(tarball) ?? { files: new Map(), exports: new Map() }
    this.#linked.set(tarball, output)
    return output
  }
}

const moduleOf = (path: string): Module => path.replace(/\.[jt]s$/, '')

function exportedModule({ name, path, exports }: Workspace, subpath: string): Module {
  const file = exports[subpath]
  if (file === undefined) throw new Error(`${name} does not export ${subpath}`)
  return moduleOf(join(path, file))
}
