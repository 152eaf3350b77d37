/** Decides what `naru add` changes in a project's manifest. */
import { suggestion, usageError } from '@naru/cli-kit'

type Dependencies = Readonly<Record<string, string>>

export interface Manifest {
  readonly dependencies?: Dependencies
  readonly devDependencies?: Dependencies
}

/** A package that the command carries. */
export interface Library {
  /** Without the scope. */
  readonly name: string
  readonly version: string
  /** The names of the other libraries that it depends on. */
  readonly needs: readonly string[]
}

export interface Addition {
  readonly manifest: Manifest
  /** All of the project's libraries, because they only work together at one version. */
  readonly libraries: readonly Library[]
}

export interface Request {
  readonly names: readonly string[]
  readonly isDev: boolean
  /** The directory of the tarballs, as a relative URL from that of the manifest. */
  readonly vendor: string
}

/** The name under which a project imports the library. */
export function dependencyName({ name }: Library): string {
  return name === 'kafkajs' ? name : `@naru/${name}`
}

export function tarballSpec({ name, version }: Library, vendor: string): string {
  return `file:${vendor}/naru-${name}-${version}.tgz`
}

/** @throws Failure if one of `names` is not `available`. */
export function planAddition(
  manifest: Manifest,
  available: readonly Library[],
  { names, isDev, vendor }: Request,
): Addition {
  const byName = new Map(available.map((library) => [library.name, library]))
  const find = (name: string): Library => {
    const library = byName.get(name.replace(/^@naru\//, ''))
    if (library !== undefined) return library
    const known = [...byName.keys()].sort()
    const fallback = `This command has ${known.join(', ')}. That of the package naru has all`
    throw usageError(`Unknown package ${name}`, suggestion(name, known, fallback))
  }
  const withNeeds = (section: Dependencies | undefined, added: readonly string[]): Set<Library> => {
    const present = available.filter((library) => isInstalled(library, section))
    const libraries = new Set([...present, ...added.map(find)])
    for (const { needs } of libraries) for (const name of needs) libraries.add(find(name))
    return libraries
  }
  const production = withNeeds(manifest.dependencies, isDev ? [] : names)
  const development = withNeeds(manifest.devDependencies, isDev ? names : []).difference(production)
  const libraries = [...production, ...development]
  const section = (before: Dependencies = {}, own: Set<Library>): Dependencies => {
    const others = Object.entries(before).filter(
      ([name]) => !libraries.some((library) => dependencyName(library) === name),
    )
    const entries = [...own].map((library) => [
      dependencyName(library),
      tarballSpec(library, vendor),
    ])
    return Object.fromEntries([...others, ...entries])
  }
  const dependencies = section(manifest.dependencies, production)
  const devDependencies = section(manifest.devDependencies, development)
  return { manifest: { ...manifest, dependencies, devDependencies }, libraries }
}

/** The original kafkajs has the same name as its replacement, but comes from a registry. */
function isInstalled(library: Library, section: Dependencies = {}): boolean {
  return section[dependencyName(library)]?.includes(`naru-${library.name}-`) === true
}
