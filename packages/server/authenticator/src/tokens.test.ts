import { generateKeyPairSync } from 'node:crypto'
import { createServer } from 'node:http'
import { silentLogger } from '@naru/base'
import { listenOn, systemClock, systemCryptography } from '@naru/platform'
import { SignJWT } from 'jose'
import { expect, it } from 'vitest'
import { FairQueue } from './fair-queue.ts'
import { createTokenVerifier } from './tokens.ts'

it('reports an unavailable JWKS as retriable, backs off, and recovers', async () => {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  let requests = 0
  await using server = createServer((_, response) => {
    response.writeHead(++requests === 1 ? 503 : 200, { connection: 'close' })
    response.end(JSON.stringify({ keys: [publicKey.export({ format: 'jwk' })] }))
  })
  const { port } = await listenOn(server, { host: '127.0.0.1', port: 0 })
  let elapsedMs = 0
  const verify = await createTokenVerifier({
    jwksUrl: new URL(`http://127.0.0.1:${port}/`),
    jwksRefreshMs: 3_600_000,
    issuer: 'issuer',
    audience: ['naru'],
    subjectClaim: 'name',
    clockSkewSeconds: 0,
    clock: { now: () => systemClock.now() + elapsedMs, monotonic: () => elapsedMs },
    cryptography: systemCryptography,
    queue: new FairQueue(),
    logger: silentLogger,
  })
  const token = await new SignJWT({ name: 'alice', iss: 'issuer', aud: 'naru' })
    .setExpirationTime('2 minutes')
    .setProtectedHeader({ alg: 'EdDSA' })
    .sign(privateKey)
  for (let i = 0; i < 3; i++) {
    expect(await verify(token, 'host')).toMatchObject({ name: 'BROKER_NOT_AVAILABLE' })
  }
  expect(requests).toBe(1)
  elapsedMs += 5_000
  expect(await verify(token, 'host')).toMatchObject({ subject: 'alice' })
  // The cached result expires with the token.
  elapsedMs += 120_000
  expect(await verify(token, 'host')).toMatchObject({ name: 'SASL_AUTHENTICATION_FAILED' })
})
