// Usage: npm run release -- VERSION [--no-image] [--arch amd64|arm64]...
// Sets the version in the checkout, and builds everything that a release needs in dist/. It does
// not commit, tag or publish. See docs/internals/RELEASING.md.
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { apiReports } from './api/typescript.ts'
import { buildPackages, packAll } from './release/build.ts'
import { packProduct } from './release/product.ts'
import { buildPythonDistributions } from './release/python.ts'
import { changelogAt, filesAt } from './release/version.ts'
import { root } from './release/workspaces.ts'

const dist = join(root, 'dist')
const baseline = 'proto/released.binpb'
/** The architectures of the images, with Docker's names. */
const allArchitectures = ['amd64', 'arm64']

const read = (path: string) => fs.readFileSync(join(root, path), 'utf8')

function run(program: string, args: readonly string[], input?: Buffer): void {
  // Keeps macOS's tar from adding a `._` file for each file with extended attributes.
  const env = { ...process.env, COPYFILE_DISABLE: '1' }
  const stdio = ['pipe', 'inherit', 'inherit'] as const
  execFileSync(program, args, { cwd: root, env, stdio: [...stdio], ...(input && { input }) })
}

function archive(name: string, args: readonly string[], input?: Buffer): string {
  const file = join(dist, name)
  fs.mkdirSync(dirname(file), { recursive: true })
  run('tar', ['-czf', file, ...args], input)
  return file
}

/** The `rewritten` files may differ from the commit, so that a failed release can be repeated. */
function validateCommitted(rewritten: readonly string[]): void {
  const excluded = rewritten.map((path) => `:(exclude,literal)${path}`)
  const args = ['status', '--porcelain', '--', '.', ...excluded]
  const changes = execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trimEnd()
  if (changes !== '') throw new Error(`The checkout must have no changes, got:\n${changes}`)
}

/** Validates everything before it changes the first file. */
function setVersion(version: string): void {
  const files = filesAt(version)
  const date = new Date().toISOString().slice(0, 10)
  files.set('CHANGELOG.md', changelogAt(read('CHANGELOG.md'), version, date))
  validateCommitted([...files.keys(), baseline])
  run('buf', ['breaking', '--against', baseline])
  for (const [path, text] of files) fs.writeFileSync(join(root, path), text)
  const services = ['--path', 'proto/naru/v1', '--path', 'proto/naru/admin']
  run('buf', ['build', ...services, '--exclude-source-info', '-o', baseline])
}

async function buildTarballs(): Promise<void> {
  using staging = fs.mkdtempDisposableSync(join(tmpdir(), 'naru-release-'))
  const packages = await buildPackages(staging.path)
  for (const [path, report] of apiReports(packages, staging.path)) {
    if (read(path) !== report) throw new Error(`${path} is out of date: run npm run api`)
  }
  packAll(packages, dist)
  packProduct(packages, dist)
}

/** Only tracked files, so that the context holds no local data or keys. */
function buildImageContext(version: string): string {
  const paths = ['.dockerignore', '*.json', 'deploy', 'dev', 'packages', 'proto']
  const pathspecs = paths.map((path) => `:(glob)${path}`)
  const files = execFileSync('git', ['ls-files', '-z', ...pathspecs], { cwd: root })
  return archive(`image/naru-context-${version}.tar.gz`, ['--null', '-T', '-'], files)
}

function validateBuilder(architectures: readonly string[]): void {
  const { status, stdout } = spawnSync('docker', ['buildx', 'inspect', '--bootstrap'], {
    encoding: 'utf8',
  })
  if (status !== 0) {
    throw new Error('Building the images needs a Docker engine and buildx. Or pass --no-image')
  }
  for (const architecture of architectures) {
    if (!allArchitectures.includes(architecture)) {
      throw new Error(`--arch must be ${allArchitectures.join(' or ')}, got ${architecture}`)
    }
    if (!stdout.includes(`linux/${architecture}`)) {
      const remedy = 'Install QEMU with binfmt_misc, or select another architecture with --arch'
      throw new Error(`Docker cannot run linux/${architecture} programs here. ${remedy}`)
    }
  }
}

/**
 * Returns the tags. Each architecture has its own, because not every engine can store an image for
 * several. The images for this machine also get the plain version.
 */
function buildImages(version: string, architectures: readonly string[], context: Buffer): string[] {
  const own = process.arch === 'x64' ? 'amd64' : process.arch
  const targets = { naru: [], 'naru-dev': ['--target', 'dev'] }
  return architectures.flatMap((architecture) =>
    Object.entries(targets).flatMap(([name, target]) => {
      const tag = `${name}:${version}`
      const tags = [`${tag}-${architecture}`, ...(architecture === own ? [tag] : [])]
      const build = ['buildx', 'build', '--load', '--platform', `linux/${architecture}`]
      const options = ['-f', 'deploy/Dockerfile', ...target, ...tags.flatMap((it) => ['-t', it])]
      const label = ['--label', `org.opencontainers.image.version=${version}`]
      run('docker', [...build, ...options, ...label, '-'], context)
      return tags
    }),
  )
}

function writeChecksums(): void {
  const lines = fs
    .globSync('**/*.{tgz,gz,whl}', { cwd: dist })
    .sort()
    .map((file) => {
      const digest = createHash('sha256').update(fs.readFileSync(join(dist, file)))
      return `${digest.digest('hex')}  ${file}\n`
    })
  fs.writeFileSync(join(dist, 'SHA256SUMS'), lines.join(''))
}

async function release(): Promise<void> {
  const { values, positionals } = parseArgs({
    options: {
      image: { type: 'boolean', default: true },
      arch: { type: 'string', multiple: true, default: allArchitectures },
    },
    allowNegative: true,
    allowPositionals: true,
  })
  const [version, ...others] = positionals
  if (version === undefined || others.length > 0) {
    throw new Error('Usage: npm run release -- VERSION [--no-image] [--arch amd64|arm64]...')
  }
  if (values.image) validateBuilder(values.arch)
  if (spawnSync('python3', ['-c', 'import ensurepip']).status !== 0) {
    throw new Error('Building the Python library needs python3 with its venv module')
  }
  setVersion(version)
  fs.rmSync(dist, { recursive: true, force: true })
  await buildTarballs()
  buildPythonDistributions(join(root, 'clients/python'), join(dist, 'python'))
  // A chart package is an archive of the chart's directory.
  archive(`helm/naru-${version}.tgz`, ['-C', 'deploy/helm', 'naru'])
  run('npm', ['run', 'docs:build'])
  archive(`site/naru-site-${version}.tar.gz`, ['-C', 'site/dist', '.'])
  const context = fs.readFileSync(buildImageContext(version))
  const tags = values.image ? buildImages(version, values.arch, context) : []
  // Written last, so that an incomplete release has none.
  writeChecksums()
  const images = values.image ? `, and the images ${tags.join(', ')}` : ''
  console.log(`Built ${version} in ${dist}${images}`)
}

await release().catch((error: Error) => {
  console.error(`✗ ${error.message}`)
  process.exitCode = 1
})
