/**
 * Installs server programs on first use, into a cache that all checkouts share. That can take
 * minutes, so it belongs in a `beforeAll` hook, whose timeout is longer than a test's.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { homedir, machine } from 'node:os'
import { join } from 'node:path'
import { isInstalled } from '../../support/installed.ts'
import { run } from '../../support/run.ts'

const cache = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'naru', 'servers')
const timeoutMs = 15 * 60_000

/** Installs conda-forge packages, such as `postgresql=18.6`. The result is their prefix. */
export function fromConda(...packages: string[]): Promise<string> {
  // micromamba registers each prefix in the home directory, so it gets its own.
  const script = `mkdir -p "$cache/conda" && ln -sf ~/.condarc ~/.mambarc "$cache/conda"
    HOME="$cache/conda" micromamba create -q -y -r "$cache/conda" -p "$target" \
    --override-channels -c conda-forge "$@"`
  return install('micromamba', packages, script, packages)
}

/** Downloads `group:artifact:version` and its dependencies. The result is a directory of jars. */
export function fromMaven(...artifacts: string[]): Promise<string> {
  const element = (coordinates: string) => {
    const [group, artifact, version] = coordinates.split(':')
    return `<groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version>`
  }
  const dependencies = artifacts.map((artifact) => `<dependency>${element(artifact)}</dependency>`)
  const pom = `<project><modelVersion>4.0.0</modelVersion>${element('naru:server:1')}
    <dependencies>${dependencies.join('')}</dependencies></project>`
  const script = `mkdir "$target" && cd "$target" && printf %s "$1" > pom.xml
    mvn -q -B dependency:copy-dependencies -DoutputDirectory=.`
  return install('mvn', artifacts, script, [pom])
}

/** Installs PyPI packages, such as `pyarrow==27.0.0`. The result is their Python interpreter. */
export function fromPyPi(...packages: string[]): Promise<string> {
  return createVenv('python3', packages, packages)
}

/** Like `fromPyPi`, with a Python of the given version, such as `3.14`, from conda-forge. */
export async function fromPyPiFor(version: string, ...packages: string[]): Promise<string> {
  const python = join(await fromConda(`python=${version}`), 'bin', 'python')
  return createVenv(python, [...packages, version], packages)
}

async function createVenv(python: string, key: string[], packages: string[]): Promise<string> {
  const script = `"$1" -m venv "$target"; shift
    "$target/bin/python" -m pip install -q --no-compile --only-binary :all: "$@"`
  return join(await install('python3', key, script, [python, ...packages]), 'bin', 'python')
}

/** Builds a Go program, such as `example.com/cmd/tool@v1.0.0`. The result is its directory. */
export function fromGo(program: string): Promise<string> {
  return install('go', [program], 'GOBIN="$target" go install "$1"', [program])
}

/** Unpacks Debian packages, without their dependencies or scripts. The result is their root. */
export function fromDebian(...packages: string[]): Promise<string> {
  const script = `mkdir -p "$target/apt/partial" && cd "$target/apt"
    apt="apt-get -qq -o Dir::State::Lists=$PWD -o Dir::Cache=$PWD -o APT::Sandbox::User=root"
    $apt update && $apt download "$@" || exit
    for file in *.deb; do dpkg -x "$file" ..; done
    cd .. && rm -r apt`
  return install('apt-get', packages, script, packages)
}

/** The `LD_LIBRARY_PATH` for a result of `fromDebian`. */
export function debianLibraries(prefix: string): string {
  return join(prefix, 'usr', 'lib', `${machine()}-linux-gnu`)
}

/**
 * Runs `script` unless it has completed before. A conda prefix cannot be renamed into place, so a
 * marker written last commits the installation. The lock is per installer, because concurrent
 * Maven runs corrupt their local repository.
 */
async function install(
  installer: string,
  packages: readonly string[],
  script: string,
  args: readonly string[],
): Promise<string> {
  const digest = createHash('sha256').update(packages.join(' ')).digest('hex').slice(0, 8)
  const target = join(cache, `${packages[0]?.replace(/^[^:]*:/, '').replace(/\W/g, '-')}-${digest}`)
  if (existsSync(join(target, '.complete'))) return target
  if (!isInstalled(installer))
    throw new Error(`Installing ${packages.join(', ')} needs ${installer}; run dev/prerequisites`)
  await mkdir(cache, { recursive: true })
  const once = `set -e; cache=$1 target=$2; shift 2
    [ -e "$target/.complete" ] && exit
    rm -rf "$target"
    ${script}
    touch "$target/.complete"`
  const lock = join(cache, `${installer}.lock`)
  await run('flock', [lock, 'sh', '-c', once, 'sh', cache, target, ...args], { timeoutMs })
  return target
}
