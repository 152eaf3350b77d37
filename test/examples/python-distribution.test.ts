// The library in clients/python, as a release builds it.
import { cpSync, globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { buildPythonDistributions } from '../../dev/release/python.ts'
import { filesAt } from '../../dev/release/version.ts'
import { isPrepared } from '../support/example-programs.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'

const library = join(root, 'clients', 'python')
const manifest = filesAt('9.8.7-rc.1').get('clients/python/pyproject.toml') ?? ''
const timeoutMs = 900_000
const temporaryDirectory = () => mkdtempDisposableSync(join(tmpdir(), 'naru-python-'))

describe.skipIf(!isPrepared('python'))('clients/python', () => {
  const resources = new AsyncDisposableStack()
  let directory: string

  beforeAll(async () => {
    directory = resources.use(temporaryDirectory()).path
    const copy = join(directory, 'copy')
    cpSync(library, copy, { recursive: true, filter: (path) => !basename(path).startsWith('.') })
    writeFileSync(join(copy, 'pyproject.toml'), manifest)
    buildPythonDistributions(copy, directory)
  })
  afterAll(() => resources.disposeAsync())

  it('has current stubs', async () => {
    using out = temporaryDirectory()
    await run(process.execPath, [join(root, 'dev/python-stubs.ts'), out.path], { timeoutMs })
    const sources = join(library, 'src')
    const stubsIn = (cwd: string) => globSync('**/*_pb2*.{py,pyi}', { cwd }).sort()
    const remedy = 'run npm run python:stubs'
    expect(stubsIn(sources), remedy).toEqual(stubsIn(out.path))
    const differing = stubsIn(sources).filter(
      (file) => !readFileSync(join(sources, file)).equals(readFileSync(join(out.path, file))),
    )
    expect(differing, remedy).toEqual([])
  })

  // The wheel is built from the source distribution, so it tests both.
  describe('installed from its wheel', () => {
    const env: NodeJS.ProcessEnv = { ...process.env, PYTHONDONTWRITEBYTECODE: '1' }
    const python = (...args: string[]) =>
      run(join(directory, 'venv', 'bin', 'python'), args, { env, timeoutMs })

    beforeAll(async () => {
      await run('python3', ['-m', 'venv', join(directory, 'venv')], { timeoutMs })
      const install = ['-m', 'pip', 'install', '--quiet', '--only-binary', ':all:']
      await python(...install, join(directory, 'naru-9.8.7rc1-py3-none-any.whl'))
      const cluster = resources.use(await TestCluster.prepare({ size: 1 }))
      env['NARU_GRPC'] = (await cluster.enableGrpc()).join()
      await cluster.startAll()
    })

    it('has every module and type stub', async () => {
      const filesIn = (cwd: string) => globSync('**/*.{py,pyi,typed}', { cwd }).sort()
      const [installed = ''] = globSync(join(directory, 'venv/lib/python*/site-packages/naru'))
      expect(filesIn(installed)).toEqual(filesIn(join(library, 'src', 'naru')))
      const modules = filesIn(installed)
        .filter((file) => /(?<!__init__)\.py$/.test(file))
        .map((file) => `naru.${file.slice(0, -'.py'.length).replaceAll('/', '.')}`)
      await python('-c', `import ${modules.join()}`)
    })

    it('produces, consumes, tails and works on a cluster, also with asyncio', async () => {
      await python(join(import.meta.dirname, 'python-round-trip.py'))
    })
  })
})
