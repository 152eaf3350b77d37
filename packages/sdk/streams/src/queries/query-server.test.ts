import { systemClock } from '@naru/platform'
import { expect, it } from 'vitest'
import { queryRemote, signEndpoint, startQueryServer } from './query-server.ts'

it('rejects a wrong token, plain HTTP, a malformed query and a partition that is not local', async () => {
  await using server = await startQueryServer({ host: '127.0.0.1' }, 'secret', () => undefined)
  const { url } = server.endpoint
  const query = { store: 'counts', partition: 0, selection: { type: 'key', key: 'k' } } as const
  const send = (token: string) => queryRemote({ url, token }, query, systemClock, 60_000).next()
  await expect(send('guess')).rejects.toThrow(/EPROTO/)
  await expect(fetch(url.replace('https', 'http'), { method: 'POST' })).rejects.toThrow()
  const malformed = queryRemote({ url, token: 'secret' }, null as never, systemClock, 60_000)
  await expect(malformed.next()).rejects.toThrow('socket hang up')
  await expect(send('secret')).rejects.toThrow('status 503')
}, 30_000)

it('with a secret, rejects the token that the group shows, and a signature for another URL', async () => {
  const options = { host: '127.0.0.1', secret: 'shared' }
  await using server = await startQueryServer(options, 'visible', () => undefined)
  const { url } = server.endpoint
  const query = { store: 'counts', partition: 0, selection: { type: 'key', key: 'k' } } as const
  const send = (token: string) => queryRemote({ url, token }, query, systemClock, 60_000).next()
  const signedFor = (url: string) => signEndpoint({ url, token: 'visible' }, 'shared').token
  await expect(send('visible')).rejects.toThrow(/EPROTO/)
  await expect(send(signedFor('http://rogue'))).rejects.toThrow(/EPROTO/)
  await expect(send(signedFor(url))).rejects.toThrow('status 503')
}, 30_000)
