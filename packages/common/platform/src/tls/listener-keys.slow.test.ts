import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type LogFields, silentLogger } from '@naru/base'
import { expect, it, onTestFinished, vi } from 'vitest'
import { type CertificateRequest, issueCertificate, type KeyPair } from './certificate-authority.ts'
import { expiriesOf, type KeyPurpose } from './certificate-checks.ts'
import { followKeyMaterial } from './key-material.ts'
import { ListenerKeys } from './listener-keys.ts'

const dayMs = 86_400_000
const authority = issueCertificate({ commonName: 'CA' })
const { key } = issueCertificate({ commonName: 'any' })
const foreign = issueCertificate({ commonName: 'Other CA', key })
const peers = {
  isMutual: true,
  host: 'broker.test',
  acceptsSubject: ({ name = '' }) => name === 'CN=broker',
}

const issue = (request: Partial<CertificateRequest> = {}, issuer = authority) =>
  issueCertificate({ commonName: 'broker', hosts: ['broker.test'], key, ...request }, issuer)

function setUp(first: KeyPair, purpose: KeyPurpose = { peers }) {
  const directory = mkdtempSync(join(tmpdir(), 'naru-keys-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const write = (store: string, text: string) => {
    writeFileSync(join(directory, 'new'), text)
    renameSync(join(directory, 'new'), join(directory, `ssl.${store}.location`))
  }
  const renew = (pair: KeyPair) => write('keystore', pair.key + pair.cert)
  renew(first)
  write('truststore', authority.cert)
  const settings = (name: string) => (name.endsWith('location') ? join(directory, name) : undefined)
  const time = { elapsedMs: 0 }
  const warnings: LogFields[] = []
  const apply = vi.fn()
  const keys = new ListenerKeys({
    listener: 'INTERNAL',
    settings,
    purpose,
    apply,
    clock: { now: () => Date.now() + time.elapsedMs, monotonic: () => time.elapsedMs },
    logger: { ...silentLogger, warn: (event, fields) => warnings.push({ event, ...fields }) },
  })
  return { keys, renew, write, settings, time, warnings, apply }
}

it.each<[string, () => KeyPair]>([
  ['lacks the extended key usage clientAuth', () => issue({ usages: ['serverAuth'] })],
  ['lacks the extended key usage serverAuth', () => issue({ usages: ['clientAuth'] })],
  ['no certificate matches the private key', () => ({ ...issue(), key: authority.key })],
  ['would reject the certificate: UNABLE_TO', () => issue({}, foreign)],
  ['is not valid before', () => issue({ delayDays: 1 })],
  ['expired at', () => issue({ validDays: -1 })],
  ['does not name the host broker.test', () => issue({ hosts: ['other.test'] })],
  ['CN=other is not in naru.broker.principals', () => issue({ commonName: 'other' })],
])(
  'keeps its keys until a usable renewal replaces one with the problem "%s"',
  async (reason, unusable) => {
    const { keys, renew, warnings, apply } = setUp(issue())
    renew(unusable())
    await keys.reload()
    expect(await keys.checkFiles()).toContain(reason)
    expect(await keys.checkLoaded()).toBeUndefined()
    expect(warnings).toMatchObject([{ event: 'certificate-not-reloaded' }])
    expect(apply).not.toHaveBeenCalled()
    renew(issue({ usages: ['serverAuth', 'clientAuth'] }))
    expect(await keys.checkFiles()).toBeUndefined()
    expect(apply).toHaveBeenCalledOnce()
  },
)

it('rejects a truststore that lacks its own authority, or whose authority has expired', async () => {
  const { keys, write } = setUp(issue())
  write('truststore', foreign.cert)
  expect(await keys.checkFiles()).toContain('would reject')
  write(
    'truststore',
    issueCertificate({ commonName: 'CA', key: authority.key, validDays: -1 }).cert,
  )
  expect(await keys.checkFiles()).toContain('CERT_HAS_EXPIRED')
})

it('rejects a key that fits none of the cipher suites', async () => {
  const ciphers = { ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256', maxVersion: 'TLSv1.2' } as const
  expect(await setUp(issue(), { ciphers }).keys.checkLoaded()).toContain('no handshake succeeds')
})

it('accepts a public certificate on a listener that no broker uses, once it is valid', async () => {
  const { keys, renew, time } = setUp(issue(), {})
  renew(issue({ usages: ['serverAuth'], delayDays: 1 }, foreign))
  expect(await keys.checkFiles()).toContain('is not valid before')
  time.elapsedMs = 2 * dayMs
  expect(await keys.checkFiles()).toBeUndefined()
})

it('accepts a setup in which only the other brokers trust the certificate', async () => {
  const { keys, renew, warnings } = setUp(issue({ commonName: 'shared' }, foreign))
  renew(issue({ commonName: 'shared' }, foreign))
  expect([await keys.checkFiles(), await keys.checkLoaded()]).toEqual([undefined, undefined])
  expect(warnings).toEqual([])
})

it('rejects a new subject if the brokers accept each other by a shared one', async () => {
  const { keys, renew } = setUp(issue({ commonName: 'shared' }))
  renew(issue({ commonName: 'other' }))
  expect(await keys.checkFiles()).toContain('CN=other is not in naru.broker.principals')
})

it('starts with an unusable certificate, and reports it', async () => {
  const { keys, warnings } = setUp(issue({ usages: ['serverAuth'] }))
  await keys.reload()
  expect(warnings).toMatchObject([{ event: 'certificate-unusable' }])
  expect(await keys.checkLoaded()).toContain('clientAuth')
})

it('warns hourly before and after an expiry', async () => {
  const { keys, time, warnings } = setUp(issue({ validDays: 100 }))
  for (const days of [0, 78, 80, 80.01, 80.05, 101]) {
    time.elapsedMs = days * dayMs
    await keys.reload()
  }
  const expiring = { event: 'certificate-expiring', store: 'keystore', subject: 'CN=broker' }
  expect(warnings).toMatchObject([expiring, expiring, { event: 'certificate-expired' }])
  expect(await keys.checkLoaded()).toContain('expired at')
})

it('reports the latest expiry of each authority, and of a bundle only its own', () => {
  const { cert } = issue()
  const subjectsOf = (...ca: string[]) =>
    expiriesOf({ cert, ca: ca.join('') }).map(
      ({ subject, expiresAtMs }) => `${subject} ${expiresAtMs > Date.now()}`,
    )
  const old = issueCertificate({ commonName: 'CA', key, validDays: -1 }).cert
  expect(subjectsOf(authority.cert, old, foreign.cert).sort()).toEqual([
    'CN=CA true',
    'CN=Other CA true',
    'CN=broker true',
  ])
  expect(subjectsOf(foreign.cert.repeat(30), authority.cert)).toEqual([
    'CN=broker true',
    'CN=CA true',
  ])
})

it('a client follows its files, unless they are corrupt or expired', () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const { settings, write, renew } = setUp(issue())
  const current = followKeyMaterial(settings)
  const first = current()
  const later = () => vi.advanceTimersByTime(1_000) && current()
  write('keystore', 'corrupt')
  expect(later()).toBe(first)
  renew(issue({ validDays: -1 }))
  expect(later()).toBe(first)
  renew(issue())
  const renewed = later()
  expect(renewed.cert).not.toBe(first.cert)
  expect(later()).toBe(renewed)
})
