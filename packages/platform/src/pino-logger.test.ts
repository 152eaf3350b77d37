import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { expect, it } from 'vitest'

it.skipIf(!existsSync('/dev/full'))('logging to a full disk does not end the process', async () => {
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
