import { createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import type { Cryptography } from '@naru/base'
import { isError, type Result } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { formatJaas, loadJaasFile, parseJaas } from './jaas.ts'
import { decodeBearer, encodeBearer } from './oauthbearer.ts'
import { decodePlain, encodePlain } from './plain.ts'
import { scramCredential } from './scram.ts'
import { ScramClient } from './scram-client.ts'
import { decoyCredential, ScramServer } from './scram-server.ts'

const cryptography: Cryptography = {
  hash: (algorithm, data) => createHash(algorithm).update(data).digest(),
  hmac: (algorithm, key, data) => createHmac(algorithm, key).update(data).digest(),
  pbkdf2: () => Promise.reject(new Error('not used')),
  equals: (a, b) => a.equals(b),
}
const textOf = (result: Result<{ message: Buffer }>) =>
  isError(result) ? result.message : result.message.toString()

describe('SCRAM', () => {
  // The example of RFC 7677 §3.
  const options = { mechanism: 'SCRAM-SHA-256', cryptography } as const
  const parameters = { salt: Buffer.from('W22ZaJ0SNY7soEsUEjb6gQ==', 'base64'), iterations: 4096 }
  const clientNonce = 'rOprNGfwEbeRWgbNEkqO'
  const serverNonce = '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0'
  const challenge = `r=${clientNonce}${serverNonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`
  const proof = `c=biws,r=${clientNonce}${serverNonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`
  const signature = 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4='
  const salted = (password: string) => pbkdf2Sync(password, parameters.salt, 4096, 32, 'sha256')

  function exchange({ username = 'user', nonce = serverNonce } = {}) {
    const users = new Map([['user', scramCredential(options, salted('pencil'), parameters)]])
    const credentialOf = (name: string) =>
      users.get(name) ?? decoyCredential(options, Buffer.from('secret'), name)
    const server = new ScramServer({ ...options, nonce, credentialOf })
    const client = new ScramClient(options, username, clientNonce)
    const first = textOf(server.receive(client.start()))
    client.receiveChallenge(Buffer.from(first))
    return { server, client, first, users }
  }

  it('reproduces the messages of RFC 7677', () => {
    const { server, client, first } = exchange()
    expect(first).toBe(challenge)
    expect(client.prove(salted('pencil')).toString()).toBe(proof)
    expect(textOf(server.receive(Buffer.from(proof)))).toBe(signature)
    expect(client.verifyServer(Buffer.from(signature))).toBeUndefined()
  })

  it('rejects a wrong password and an unknown user alike', () => {
    const errors = ['user', 'a=b,c'].map((username) => {
      const { server, client, first } = exchange({ username })
      expect(server.username).toBe(username)
      expect(exchange({ username }).first).toBe(first)
      return textOf(server.receive(client.prove(salted('pen'))))
    })
    expect(errors).toEqual(Array(2).fill('Authentication failed: invalid username or password'))
  })

  it('rejects a replayed proof, also with the new nonce substituted or appended', () => {
    const replays = [
      proof,
      proof.replace(serverNonce, 'fresh'),
      proof.replace(serverNonce, `${serverNonce}${clientNonce}fresh`),
    ]
    for (const replay of replays) {
      const { server } = exchange({ nonce: 'fresh' })
      expect(textOf(server.receive(Buffer.from(replay)))).toMatch(/^Authentication failed/)
    }
  })

  it('allows one proof per challenge', () => {
    const { server, client } = exchange()
    server.receive(client.prove(salted('pen')))
    expect(isError(server.receive(Buffer.from(proof)))).toBe(true)
  })

  it('rejects a user that was deleted after the challenge', () => {
    const { server, users } = exchange()
    users.clear()
    expect(isError(server.receive(Buffer.from(proof)))).toBe(true)
  })

  it('rejects arbitrary proofs', async () => {
    const property = fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      const forged = proof.replace(/,p=.*/, `,p=${Buffer.from(bytes).toString('base64')}`)
      return isError(exchange().server.receive(Buffer.from(forged)))
    })
    await fc.assert(property, { numRuns: 20 })
  })

  it('makes the client reject a forged signature, a foreign nonce and a weak iteration count', () => {
    const { client } = exchange()
    client.prove(salted('pencil'))
    expect(client.verifyServer(Buffer.from('v=AAAA'))?.message).toMatch(/signature/)
    for (const forged of [challenge.replace('rOpr', 'x'), challenge.replace('4096', '1')]) {
      expect(isError(client.receiveChallenge(Buffer.from(forged)))).toBe(true)
    }
  })
})

describe('PLAIN', () => {
  it('round-trips credentials', () => {
    const credentials = { username: 'jürgen', password: 'a b=,' }
    expect(decodePlain(encodePlain(credentials))).toEqual(credentials)
  })

  it.each(['', '\0alice\0', '\0\0secret', 'admin\0alice\0secret', '\0alice\0secret\0'])(
    'rejects %j',
    (message) => expect(isError(decodePlain(Buffer.from(message)))).toBe(true),
  )
})

describe('OAUTHBEARER', () => {
  it('round-trips a token and skips extensions', () => {
    expect(decodeBearer(encodeBearer('a.b.c'))).toEqual({ token: 'a.b.c', authorizationId: '' })
    const message = Buffer.from('n,a=bob,\x01auth=Bearer a.b.\x01trace=1\x01\x01')
    expect(decodeBearer(message)).toEqual({ token: 'a.b.', authorizationId: 'bob' })
  })

  it.each(['', '\x01', 'n,,\x01auth=Basic abc\x01\x01'])('rejects %j', (message) =>
    expect(isError(decodeBearer(Buffer.from(message)))).toBe(true),
  )
})

describe('parseJaas', () => {
  it('reads quoted, escaped and bare values', () => {
    const text = `a.B required\n username="x\\"; y" password='p w' user_bob = bare ;`
    expect(Object.fromEntries(parseJaas(text) ?? [])).toEqual({
      username: 'x"; y',
      password: 'p w',
      user_bob: 'bare',
    })
  })

  it.each(['a.B required a="b"', 'a.B a="b";', 'a.B required; c.D required;'])(
    'rejects %j',
    (text) => expect(parseJaas(text)).toBeUndefined(),
  )
})

describe('JAAS', () => {
  const text = `
    /* Brokers; "and" { clients }. */
    KafkaServer {
      a.ScramLoginModule required username="broker" password="\${pin}" user_scram="unused";
      a.PlainLoginModule REQUIRED // user_removed="x"
        user_app="http://a/*b*/";
    };
    Client { a.DigestLoginModule required user_zookeeper="z"; };`
  const load = (content: string, options = '-Dpin=1') =>
    loadJaasFile(`-Xmx1G -Djava.security.auth.login.config=/j.conf ${options}`, () => content)

  it('accepts backslashes between the options of a value', () => {
    const options = parseJaas('a.B required \\ a="1" \\\n b=2\\\n;\n')
    expect([...(options ?? [])].join(' ')).toBe('a,1 b,2')
  })

  it('formats any options so that they parse again', () => {
    const options = new Map([['user_a b', '\\n"\n;// \\']])
    expect(parseJaas(formatJaas(options))).toEqual(options)
  })

  it("takes a mechanism's users from its own login module only", () => {
    const options = parseJaas(load(text)?.configOf('KafkaServer', 'PLAIN') ?? '')
    expect(Object.fromEntries(options ?? [])).toEqual({
      username: 'broker',
      password: '1',
      user_app: 'http://a/*b*/',
    })
    expect(load(text)?.configOf('KafkaClient', 'PLAIN')).toBeUndefined()
  })

  it('rejects an undefined property, and a syntax error without quoting the file', () => {
    expect(() => load(text, '')?.configOf('KafkaServer', 'PLAIN')).toThrow('Option password')
    expect(() => load('A {\n a.B required password="x" hunter2;\n};')).toThrow(
      /^Cannot load the JAAS file: expected = in line 2 \(\/j.conf\)$/,
    )
  })
})
