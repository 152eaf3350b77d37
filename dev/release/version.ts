/** Every file that states the version. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './workspaces.ts'

/** SemVer without build metadata, which image tags and Kafka's client version cannot hold. */
const number = '(0|[1-9]\\d*)'
const identifier = `(${number}|[a-z][a-z\\d]*)`
const versionFormat = new RegExp(`^${number}(\\.${number}){2}(-${identifier}(\\.${identifier})*)?$`)

/** Each pattern matches the version itself. */
const mentions: Readonly<Record<string, RegExp>> = {
  'package.json': /(?<=^ {2}"version": ")[^"]+/gm,
  'packages/*/*/package.json': /(?<=^ {2}"version": ")[^"]+/gm,
  'package-lock.json': /(?<="name": "(naru|@naru\/[^"]+)",\s+"version": ")[^"]+/g,
  'deploy/helm/naru/Chart.yaml': /(?<=^(version|appVersion): ).+/gm,
  'packages/sdk/client/src/connection/connection.ts': /(?<=clientSoftwareVersion: ')[^']+/g,
  'docs/tutorials/GETTING-STARTED.md': /(?<=^naru )\d\S+(?= · Node)/gm,
  'docs/guides/KUBERNETES.md': /(?<=example\.com\/naru:)\S+/g,
}

/** Returns the text that each of the files has at `version`, by its path. Writes nothing. */
export function filesAt(version: string): Map<string, string> {
  if (!versionFormat.test(version)) {
    throw new Error(`The version must look like 1.2.3 or 1.2.3-rc.1, got "${version}"`)
  }
  const files = new Map<string, string>()
  for (const [glob, pattern] of Object.entries(mentions)) {
    const paths = glob.includes('*') ? globSync(glob, { cwd: root }) : [glob]
    for (const path of paths) {
      const text = readFileSync(join(root, path), 'utf8')
      if (text.search(pattern) < 0) throw new Error(`${path} must state the version as ${pattern}`)
      files.set(path, text.replace(pattern, version))
    }
  }
  return files
}

/**
 * The version of the kafkajs alias, which must satisfy the ranges that accept kafkajs 2.2.4: 1.2.3
 * becomes 2.2.1002003. Build metadata would not do, because a registry ignores it, and could hold
 * only one release.
 */
export function aliasVersion(version: string): string {
  return version.replace(/^(\d+)\.(\d{1,3})\.(\d{1,3})(?=$|-)|.+/, (_, major, minor, patch) => {
    if (major === undefined) throw new Error(`The minor and patch must be < 1000, got ${version}`)
    return `2.2.${major * 1e6 + minor * 1e3 + Number(patch)}`
  })
}

/** Gives the section "Unreleased" its version. Repeating the latest release changes nothing. */
export function changelogAt(changelog: string, version: string, date: string): string {
  const sections: string[] = changelog.match(/(?<=^## )\S+/gm) ?? []
  if (sections[0] === version) return changelog
  if (sections.includes(version)) throw new Error(`CHANGELOG.md already has version ${version}`)
  if (sections[0] !== 'Unreleased') {
    throw new Error(`The first section of CHANGELOG.md must be "Unreleased", got "${sections[0]}"`)
  }
  return changelog.replace(/^## Unreleased$/m, `## ${version} - ${date}`)
}
