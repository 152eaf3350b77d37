import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'

it('keeps the process alive while a send is retried without any connection', () => {
  const program = `
    import { createClient } from '${new URL('./connect.ts', import.meta.url)}'
    const client = createClient([{ host: '127.0.0.1', port: 1 }], { retryTimeoutMs: 200 })
    await client.producer().send({ topic: 't', value: 'v' }).catch(({ code }) => console.log(code))`
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', program])
  expect(String(output)).toBe('NARU_UNREACHABLE\n')
}, 60_000)
