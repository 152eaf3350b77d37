import { expect, it } from 'vitest'
import { SessionCookie } from './session-cookie.ts'

const credentials = `Basic ${btoa('alice:secret')}`
const cookieWith = (secret: string, nowMs = 0) =>
  new SessionCookie(
    'id',
    { 'session.secret': secret, 'session.timeout.ms': 1000 },
    { now: () => nowMs },
  )
const header = await cookieWith('a').seal(credentials, true)
const [sent = ''] = header.split(';')

it('is hidden from scripts and from other sites', () => {
  expect(header).toMatch(/; HttpOnly; SameSite=Strict; Secure$/)
})

it('opens in any instance with the same secret until it expires', async () => {
  expect(await cookieWith('a', 999).open(`other=1; ${sent}`)).toBe(credentials)
  expect(await cookieWith('a', 1000).open(sent)).toBeUndefined()
  expect(await cookieWith('b').open(sent)).toBeUndefined()
})

it('uses a random key without a secret', async () => {
  expect(await cookieWith('').open(await cookieWith('').seal(credentials, false))).toBeUndefined()
})

it('rejects a truncated value', async () => {
  for (let length = 0; length < sent.length - 1; length++)
    expect(await cookieWith('a').open(sent.slice(0, length))).toBeUndefined()
})
