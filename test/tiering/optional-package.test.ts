import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { naru } from '../support/naru.ts'

/** Resolves the S3 store as Node does a package that is not installed. */
const uninstall = `import { registerHooks } from 'node:module'
registerHooks({
  resolve: (name, context, next) => next(name === '@naru/s3-store' ? '@naru/absent' : name, context),
})`

it('a broker with an s3: URL names the package that is not installed', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-'))
  const settings = [
    `log.dirs=${directory.path}`,
    'remote.log.storage.system.enable=true',
    'naru.remote.storage.url=s3://bucket',
  ]
  const { code, stderr } = await naru(['start', ...settings.flatMap((it) => ['--set', it])], {
    env: { NODE_OPTIONS: `--import="data:text/javascript,${encodeURIComponent(uninstall)}"` },
  })
  expect(stderr).toContain('An s3: URL needs the AWS SDK, which is not installed')
  expect(stderr).toContain('Add @naru/s3-store to the project')
  expect(stderr).not.toContain('ERR_MODULE_NOT_FOUND')
  expect(code).toBe(2)
})
