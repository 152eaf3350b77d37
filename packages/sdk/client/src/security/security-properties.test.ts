import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { listenOn } from '@naru/platform'
import { expect, it } from 'vitest'
import { secureFetch } from './secure-fetch.ts'
import { securityOptions } from './security-properties.ts'

const sasl = { 'security.protocol': 'SASL_PLAINTEXT' }

it.each([
  [{ 'security.protocol': 'TLS' }, 'security.protocol must be'],
  [{ 'sasl.password': 'hunter2' }, 'sasl.password requires security.protocol'],
  [{ ...sasl, 'sasl.mechanism': 'GSSAPI' }, 'got GSSAPI'],
  [{ ...sasl, 'sasl.mechanism': 'PLAIN' }, 'requires a username and a password'],
  [{ ...sasl, 'sasl.jaas.config': 'password="hunter2"' }, 'must have the form'],
  [
    { 'security.protocol': 'SSL', 'ssl.truststore.location': '/missing' },
    'ssl.truststore.location',
  ],
])('rejects %j without quoting a secret', (properties, message) => {
  expect(() => securityOptions(properties)).toThrow(message)
  expect(() => securityOptions(properties)).not.toThrow('hunter2')
})

it('obtains one token with the client credentials grant, and sends it to a service', async () => {
  const grants: string[] = []
  await using server = createServer((request, response) => {
    void text(request).then((body) => {
      const { authorization } = request.headers
      response.setHeader('connection', 'close')
      if (request.url !== '/token') return response.end(`${authorization} ${body}`)
      grants.push(`${authorization} ${body}`)
      return response.end(JSON.stringify({ access_token: 'abc', expires_in: 3_600 }))
    })
  })
  const url = `http://127.0.0.1:${(await listenOn(server, { host: '127.0.0.1', port: 0 })).port}`
  const send = secureFetch(
    securityOptions({
      ...sasl,
      'sasl.mechanism': 'OAUTHBEARER',
      'sasl.oauthbearer.token.endpoint.url': `${url}/token`,
      'sasl.jaas.config': 'Module required clientId="app" clientSecret="s" scope="all";',
    }),
  )
  const post = async (body: string) => (await send(url, { method: 'POST', body })).text()
  expect(await Promise.all(['a', 'b'].map(post))).toEqual(['Bearer abc a', 'Bearer abc b'])
  expect(await post('c')).toBe('Bearer abc c')
  expect(grants).toEqual([`Basic ${btoa('app:s')} grant_type=client_credentials&scope=all`])
})

it('does not send a SCRAM password to another machine without TLS', async () => {
  const send = secureFetch({ sasl: { mechanism: 'SCRAM-SHA-256', username: 'a', password: 'b' } })
  await expect(send('http://registry.test/')).rejects.toThrow('requires TLS')
})
