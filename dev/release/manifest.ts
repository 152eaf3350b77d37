import { cli, kafkajs, type Tarball } from './tarballs.ts'
import { aliasVersion } from './version.ts'
import { isOwn, oldestNode } from './workspaces.ts'

/**
 * The dependencies that an application installs only if it uses a feature, with that feature. They
 * are optional peers of the libraries, and dependencies of the command.
 */
export const optionalPeers: ReadonlyMap<string, string> = new Map([
  ['@grpc/grpc-js', 'gRPC'],
  ['@grpc/proto-loader', 'gRPC'],
  ['@node-rs/crc32', 'Native CRC-32C'],
  ['jks-js', 'A JKS store'],
  ['lz4-napi', 'Native LZ4'],
  ['node-forge', 'A PKCS#12 store'],
  ['snappy', 'Native Snappy'],
])

/** Returns the package.json of a tarball. `modules` are its exports, without extensions. */
export function manifestOf(
  tarball: Tarball,
  modules: ReadonlyMap<string, string>,
  tarballs: readonly Tarball[],
): object {
  const { name, main, members, isLibrary } = tarball
  const exports = [...modules].map(([subpath, module]) => [
    subpath,
    { types: `${module}.d.ts`, default: `${module}.js` },
  ])
  const index = modules.get('.')
  const version = members[0]?.version as string
  const dependencies = dependenciesOf(tarball, tarballs)
  const isPeer = ([dependency]: Dependency) => isLibrary && optionalPeers.has(dependency)
  const peers = [
    ...members.flatMap(({ peerDependencies = {} }) => Object.entries(peerDependencies)),
    // npm refuses an installation in which an application's own version is outside the range.
    ...dependencies.filter(isPeer).map(([peer]) => [peer, '*']),
  ]
  return {
    name,
    version: name === kafkajs ? aliasVersion(version) : version,
    description: main?.description ?? "The code that Naru's packages share; not a public API",
    license: (main ?? members[0])?.license,
    type: isLibrary ? 'commonjs' : 'module',
    engines: { node: `>=${oldestNode}` },
    bin: main?.bin,
    // For tools that do not read `exports`.
    ...(index && { main: `${index}.js`, types: `${index}.d.ts` }),
    exports: { ...sortedObject(exports), './package.json': './package.json' },
    dependencies: sortedObject(dependencies.filter((dependency) => !isPeer(dependency))),
    ...(peers.length > 0 && {
      peerDependencies: sortedObject(peers),
      peerDependenciesMeta: sortedObject(peers.map(([peer]) => [peer, { optional: true }])),
    }),
  }
}

/** The third-party dependencies of the package `naru`, which the root's manifest must state. */
export function productDependencies(tarballs: readonly Tarball[]): object {
  const required = tarballs.filter(({ isOptional }) => !isOptional)
  return sortedObject(required.flatMap(declaredBy).filter(([name]) => !isOwn(name)))
}

type Dependency = readonly [name: string, version: string]

/** The dependencies of all members, with each workspace replaced by its tarball. */
function dependenciesOf(tarball: Tarball, tarballs: readonly Tarball[]): Dependency[] {
  const versions = new Map<string, string>()
  const libraries = tarball.name === cli ? tarballs.filter(({ isLibrary }) => isLibrary) : []
  const declared = [
    ...declaredBy(tarball),
    ...libraries.flatMap(declaredBy).filter(([name]) => optionalPeers.has(name)),
  ]
  for (const [name, version] of declared.filter(([dependency]) => !isOwn(dependency))) {
    const other = versions.get(name) ?? version
    if (other !== version) {
      throw new Error(`${tarball.name} needs one version of ${name}, got ${other} and ${version}`)
    }
    versions.set(name, version)
  }
  for (const { name, members } of tarballs.filter(({ name }) => name !== tarball.name)) {
    const used = members.find((member) => declared.some(([needed]) => needed === member.name))
    if (used !== undefined) versions.set(name, used.version)
  }
  return [...versions]
}

function declaredBy({ members }: Tarball): Dependency[] {
  return members.flatMap(({ dependencies }) => Object.entries(dependencies))
}

function sortedObject(entries: readonly (readonly unknown[])[]): object {
  return Object.fromEntries(entries.toSorted(([a], [b]) => (String(a) < String(b) ? -1 : 1)))
}
