import { expect, it } from 'vitest'
import { SessionCookie } from './session-cookie.ts'

const credentials = `Basic ${btoa('alice:secret')}`
const cookieWith = (secret: string, nowMs = 0) =>
  new SessionCookie(
    'id',
    { 'session.secret': secret, 'session.timeout.ms': 1000 },
    { now: () => nowMs },
  )
const header = cookieWith('a').seal(credentials, true)
const [sent = ''] = header.split(';')

it('is hidden from scripts and from other sites', () => {
  expect(header).toMatch(/; HttpOnly; SameSite=Strict; Secure$/)
})

it('opens in any instance with the same secret until it expires', () => {
  expect(cookieWith('a', 999).open(`other=1; ${sent}`)).toBe(credentials)
  expect(cookieWith('a', 1000).open(sent)).toBeUndefined()
  expect(cookieWith('b').open(sent)).toBeUndefined()
})

it('uses a random key without a secret', () => {
  expect(cookieWith('').open(cookieWith('').seal(credentials, false))).toBeUndefined()
})

it('rejects a truncated value', () => {
  for (let length = 0; length < sent.length - 1; length++)
    expect(cookieWith('a').open(sent.slice(0, length))).toBeUndefined()
})
