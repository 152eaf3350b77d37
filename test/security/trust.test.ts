// One root with two issuing authorities, of which a truststore holds only one.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import { connect } from '@naru/client'
import { Kafka, logLevel } from '@naru/kafkajs'
import { createFetch } from '@naru/platform/http'
import { issueCertificate, type KeyPair } from '@naru/platform/tls'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { TestPki } from '../support/test-pki.ts'

const pki = new TestPki()
afterAll(() => pki[Symbol.dispose]())

const authorityOf = (commonName: string) =>
  issueCertificate({ commonName, isAuthority: true }, pki.authority)
const [trusted, sibling] = [authorityOf('Kafka CA'), authorityOf('Other CA')]

/** A certificate for one and the same subject, with its whole chain. */
function issuedBy(issuer: KeyPair, validDays = 1): KeyPair {
  const { key, cert } = pki.issue('admin', { issuer, validDays })
  return { key, cert: cert + issuer.cert + pki.authority.cert }
}

const succeeds = (attempt: Promise<unknown>) =>
  attempt.then(
    () => true,
    () => false,
  )

describe('a broker and its clients', () => {
  let broker: BrokerProcess

  beforeAll(async () => {
    broker = await BrokerProcess.start([
      'listener.security.protocol.map=PLAINTEXT:SSL',
      'naru.grpc.listeners=127.0.0.1:0',
      'ssl.client.auth=required',
      `ssl.keystore.location=${pki.writeKeystore('keys.pem', issuedBy(trusted))}`,
      `ssl.truststore.location=${pki.write('trust.pem', trusted.cert)}`,
      'naru.ssl.reload.interval.ms=100',
    ])
    return () => broker[Symbol.asyncDispose]()
  })

  /** Whether the client connects over Kafka's protocol, over gRPC and with the kafkajs API. */
  function connects(keys: KeyPair, ca = trusted.cert): Promise<boolean[]> {
    const ssl = { ...keys, ca }
    const list = async (address: string, protocol: 'kafka' | 'grpc') => {
      await using client = await connect(address, { ssl, protocol, retryTimeoutMs: 3_000 })
      await client.admin.listTopics()
    }
    const options = { ssl, retry: { retries: 0 }, logLevel: logLevel.NOTHING }
    const admin = new Kafka({ ...options, brokers: [broker.bootstrap] }).admin()
    const kafkajs = admin.connect().finally(() => admin.disconnect())
    const attempts = [list(broker.bootstrap, 'kafka'), list(broker.grpcAddress, 'grpc'), kafkajs]
    return Promise.all(attempts.map(succeeds))
  }

  it('rejects a broker of another authority', async () => {
    expect(await connects(issuedBy(trusted), sibling.cert)).not.toContain(true)
  })

  it('admits only the clients of the trusted authority, also after a reload', async () => {
    expect(await connects(issuedBy(trusted))).not.toContain(false)
    expect(await connects(issuedBy(sibling))).not.toContain(true)
    pki.write('trust.pem', sibling.cert)
    await expect.poll(() => connects(issuedBy(sibling)), { timeout: 30_000 }).not.toContain(false)
    expect(await connects(issuedBy(trusted))).not.toContain(true)
  })
})

describe('an HTTPS client', () => {
  async function reaches(keys: KeyPair, get: (url: string) => Promise<unknown>) {
    await using server = createServer(keys, (_, response) => response.end()).listen(0, '127.0.0.1')
    await once(server, 'listening')
    return await succeeds(get(`https://127.0.0.1:${(server.address() as AddressInfo).port}/`))
  }
  const trusting = (ca: string) => createFetch(async () => ({ ca }))

  it('accepts only the servers of the trusted authority', async () => {
    const get = trusting(trusted.cert)
    expect(await reaches(issuedBy(trusted), get)).toBe(true)
    expect(await reaches(issuedBy(sibling), get)).toBe(false)
    expect(await reaches(issuedBy(trusted, -1), get)).toBe(false)
    expect(await reaches(issuedBy(authorityOf('Kafka CA')), get)).toBe(false)
  })

  it("accepts a server's own certificate, but none that it has issued", async () => {
    const own = pki.issue('server', { issuer: trusted })
    expect(await reaches(own, trusting(own.cert))).toBe(true)
    expect(await reaches(issuedBy(own), trusting(own.cert))).toBe(false)
  })

  it('applies the same rule to NODE_EXTRA_CA_CERTS', async () => {
    const env = { NODE_EXTRA_CA_CERTS: pki.write('extra.pem', trusted.cert) }
    const script = "await (await import('@naru/platform/http')).defaultFetch(process.argv[1])"
    const get = (url: string) =>
      promisify(execFile)(process.execPath, ['--input-type=module', '-e', script, url], { env })
    expect(await reaches(issuedBy(trusted), get)).toBe(true)
    expect(await reaches(issuedBy(sibling), get)).toBe(false)
  })
})
