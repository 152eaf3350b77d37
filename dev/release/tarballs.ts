/** Assigns every released workspace to exactly one tarball, by its group and its dependents. */
import { isOwn, type Workspace } from './workspaces.ts'

export interface Tarball {
  readonly name: string
  /** The workspace whose name and manifest the tarball has. `@naru/internal` has none. */
  readonly main: Workspace | undefined
  /** Includes `main`. */
  readonly members: readonly Workspace[]
  /** Has large dependencies and is loaded on demand, or is installed under an alias. */
  readonly isOptional: boolean
  /** Is loaded by applications, and is therefore released as a bundle. */
  readonly isLibrary: boolean
}

export const cli = '@naru/cli'
const client = '@naru/client'
const internal = '@naru/internal'
/** Installed under another name, so that `npm install *.tgz` must not include it. */
export const kafkajs = '@naru/kafkajs'

/**
 * The command, each library, `sql-batch`, `s3-store` and each connector that needs a driver get a
 * tarball. The other connectors go into the command's, and the client's dependencies into
 * `@naru/internal`. Any other workspace goes into the one tarball that all of its users install.
 *
 * @throws Error if there is no such tarball, unless all of the users are optional. The workspace
 * then becomes an optional tarball itself.
 */
export function planTarballs(workspaces: readonly Workspace[]): Tarball[] {
  const closures = new Map(workspaces.map(({ name }) => [name, closureOf(name, workspaces)]))
  const needs = (name: string, dependency: string) => closures.get(name)?.has(dependency) === true
  const connectors = workspaces.map(({ name }) => name).filter(isConnector)
  const hasDriver = (name: string) =>
    [...(closures.get(name) ?? [])].some((needed) => !isOwn(needed) && !needs(cli, needed))
  const builtIn = connectors.filter((name) => !hasDriver(name))
  for (const name of builtIn.flatMap((connector) => [...(closures.get(connector) ?? [])])) {
    closures.get(cli)?.add(name)
  }
  const libraries = workspaces.filter(({ group }) => group === 'sdk').map(nameOf)
  const required = [cli, ...libraries.filter((name) => name !== kafkajs)]
  const optional = ['@naru/sql-batch', '@naru/s3-store', kafkajs, ...connectors.filter(hasDriver)]
  const mains = [...required, ...optional]

  function tarballOf(name: string): string | undefined {
    if (mains.includes(name)) return name
    if (needs(client, name)) return internal
    const users = mains.filter((main) => needs(main, name))
    const shared = users.find((candidate) => users.every((user) => needs(user, candidate)))
    if (shared !== undefined || users.length === 0) return shared
    // Only the command loads optional packages, so they can rely on it.
    const requiredUsers = users.filter((user) => required.includes(user))
    if (requiredUsers.length === 0) return name
    if (requiredUsers.every((user) => needs(user, cli))) return cli
    throw new Error(`${name} has no tarball: none of its users (${users}) is common to all of them`)
  }

  return [...Map.groupBy(workspaces, ({ name }) => tarballOf(name))].flatMap(([name, members]) => {
    if (name === undefined) return []
    const main = members.find((member) => member.name === name)
    const isOptional = name !== internal && !required.includes(name)
    return {
      name,
      main,
      members,
      isOptional,
      isLibrary: name === internal || libraries.includes(name),
    }
  })
}

export const isConnector = (name: string): boolean => name.startsWith('@naru/connector-')

const nameOf = ({ name }: Workspace) => name

/** The workspace, the workspaces that it depends on transitively, and their direct dependencies. */
export function closureOf(start: string, workspaces: readonly Workspace[]): Set<string> {
  const names = new Set([start])
  for (const name of names) {
    const dependencies = workspaces.find((workspace) => workspace.name === name)?.dependencies
    for (const dependency of Object.keys(dependencies ?? {})) names.add(dependency)
  }
  return names
}
