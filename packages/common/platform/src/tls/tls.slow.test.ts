import { createPrivateKey } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import type { ByteSocket } from '@naru/base'
import { describe, expect, it, onTestFinished } from 'vitest'
import { issueCertificate } from './certificate-authority.ts'
import { readKeyMaterial } from './key-material.ts'
import { TlsAcceptor } from './tls-acceptor.ts'
import { tlsConnector } from './tls-client.ts'

const authority = issueCertificate({ commonName: 'CA' })
const server = issueCertificate({ commonName: 'server', hosts: ['127.0.0.1'] }, authority)
const read = (settings: Record<string, string>) => readKeyMaterial((name) => settings[name])
const unix = (pem: string) => pem.replaceAll('\r', '')

describe('readKeyMaterial', () => {
  it('decrypts an inline key that has lost its line breaks, and puts its certificate first', () => {
    const options = {
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: 'p',
    } as const
    const encrypted = createPrivateKey(server.key).export(options).toString()
    const settings = {
      'ssl.keystore.key': encrypted.replaceAll('\n', ' '),
      'ssl.keystore.certificate.chain': authority.cert + server.cert,
    }
    expect(read({ ...settings, 'ssl.key.password': 'p' })).toEqual({
      key: server.key,
      cert: unix(server.cert + authority.cert),
    })
    expect(() => read(settings)).toThrow('Cannot load ssl.keystore.key')
  })

  it('rejects a certificate of another key', () => {
    const settings = { 'ssl.keystore.key': server.key + authority.cert }
    expect(() => read(settings)).toThrow('no certificate matches the private key')
  })

  it('explains how to convert a JCEKS file', () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-tls-'))
    const path = join(directory.path, 'store.jceks')
    writeFileSync(path, Buffer.from('cececece00000002', 'hex'))
    expect(() => read({ 'ssl.truststore.location': path })).toThrow('keytool -importkeystore')
  })
})

describe('TlsAcceptor', () => {
  const context = createSecureContext({ ca: authority.cert })

  async function listen(accept: (socket: ByteSocket) => void, keys = server, evictAfterMs = 2_000) {
    const acceptor = new TlsAcceptor({
      context: keys,
      clientAuth: 'none',
      timeoutMs: 60_000,
      limits: { maxActive: 4, evictAfterMs },
      onRejected() {},
    })
    const listener = await acceptor.transport.listen({ host: '127.0.0.1', port: 0 }, accept)
    onTestFinished(() => void listener.close())
    return listener.address
  }
  const echo = (socket: ByteSocket) =>
    socket.handle({ data: (chunk) => socket.write([chunk]), drain() {}, close() {} })

  it('evicts a stalled handshake to serve a waiting client', async () => {
    const address = await listen(echo)
    const stalled = [0, 1].map(() => net.connect(address).on('error', () => {}))
    await Promise.all(stalled.map((socket) => new Promise((sent) => socket.write('\x16', sent))))
    const evicted = Promise.race(stalled.map((socket) => once(socket.resume(), 'close')))
    const socket = await tlsConnector({ context, checkHostname: true }).connect(address, 25_000)
    const reply = new Promise((data) => socket.handle({ data, drain() {}, close() {} }))
    socket.write([Buffer.from('hello')])
    expect(String(await reply)).toBe('hello')
    await evicted
    socket.reset()
    for (const other of stalled) other.destroy()
  })

  it('serves a client while another address stalls', { tags: 'loopback-range' }, async () => {
    const address = await listen(echo, server, 600_000)
    const stalled = Array.from({ length: 20 }, () =>
      net.connect({ ...address, localAddress: '127.0.0.2' }).on('error', () => {}),
    )
    await Promise.all(stalled.map((socket) => new Promise((sent) => socket.write('\x16', sent))))
    const socket = await tlsConnector({ context, checkHostname: true }).connect(address, 25_000)
    expect(stalled.filter(({ destroyed }) => destroyed)).toEqual([])
    socket.reset()
    for (const other of stalled) other.destroy()
  })

  it('has a client that rejects an expired certificate, another host and another subject', async () => {
    const issue = (hosts: string[], validDays = 1) =>
      issueCertificate({ commonName: 'server', hosts, validDays, key: server.key }, authority)
    const cases = [
      [issue(['127.0.0.1'], -1), /expired/],
      [issue(['other.test']), /127\.0\.0\.1/],
      [issue(['127.0.0.1']), /does not belong to a broker/],
    ] as const
    for (const [index, [keys, reason]] of cases.entries()) {
      const connector = tlsConnector({
        context,
        checkHostname: true,
        acceptsServer: () => index < 2,
      })
      await expect(connector.connect(await listen(echo, keys), 25_000)).rejects.toThrow(reason)
    }
  })
})
