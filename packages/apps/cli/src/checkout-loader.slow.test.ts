import { execFile, spawn } from 'node:child_process'
import { globSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'

const urlOf = (path: string) => JSON.stringify(new URL(path, import.meta.url))
const register = `const { registerCheckoutLoader } = await import(${urlOf('checkout-loader.ts')})
  registerCheckoutLoader(${urlOf('../../..')})`
const evaluate = (script: string) => ['--input-type=module', '--eval', script]

it('loads the same modules as Node', async () => {
  const script = `const { registerHooks } = await import('node:module')
    registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) })
    await import(${urlOf('commands/errors.ts')})`
  const modulesOf = async (setup: string) => {
    const { stdout } = await promisify(execFile)(process.execPath, evaluate(`${setup}\n${script}`))
    return stdout.split('\n').sort()
  }
  const expected = await modulesOf('')
  expect(expected).toContainEqual(expect.stringContaining('/packages/kits/cli-kit/'))
  expect(await modulesOf(register)).toEqual(expected)
})

it('saves the compile cache while the process runs', async () => {
  const cache = mkdtempDisposableSync(join(tmpdir(), 'naru-compile-cache-'))
  const env = { NODE_COMPILE_CACHE: cache.path }
  const child = spawn(process.execPath, evaluate(`${register}\nprocess.stdin.resume()`), { env })
  const exited = new Promise((resolve) => child.on('close', resolve))
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await exited
    cache.remove()
  })
  await expect.poll(() => globSync('*/*', { cwd: cache.path }), { timeout: 25_000 }).not.toEqual([])
})
