import { execFileSync, spawnSync } from 'node:child_process'
import { open } from 'node:fs/promises'
import { expect, it } from 'vitest'

it('logging to a full disk does not end the process', { tags: 'dev-full' }, async () => {
  const program = `
    import { createPinoLogger } from '${new URL('./pino-logger.ts', import.meta.url)}'
    for (const isPretty of [false, true]) {
      const logger = await createPinoLogger({ level: 'info', isPretty })
      for (let line = 0; line < 200; line++) logger.info('x'.repeat(10_000))
    }`
  await using full = await open('/dev/full', 'w')
  const { status } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', full.fd, 'inherit'],
  })
  expect(status).toBe(0)
})

it('logs the message and stack of an exception under any field name', () => {
  const script = `
    import { createPinoLogger } from '${new URL('./pino-logger.ts', import.meta.url)}'
    const logger = await createPinoLogger({ level: 'info', isPretty: false })
    const error = new TypeError('boom')
    logger.child('test').error('failed', { err: error, error, reason: error, count: 1 })`
  const line = execFileSync(process.execPath, ['--input-type=module', '-e', script])
  const error = { type: 'TypeError', message: 'boom', stack: expect.stringContaining('boom') }
  expect(JSON.parse(String(line))).toMatchObject({ err: error, error, reason: error, count: 1 })
})

it('joins nested components into a single key', () => {
  const script = `
    import { createPinoLogger } from '${new URL('./pino-logger.ts', import.meta.url)}'
    const logger = await createPinoLogger({ level: 'info', isPretty: false })
    logger.child('groups').child('offsets-0').info('loaded')`
  const line = execFileSync(process.execPath, ['--input-type=module', '-e', script])
  expect(String(line).match(/"component":"[^"]*"/g)).toEqual(['"component":"groups.offsets-0"'])
})
