/** A certificate authority and a token issuer for tests, with their files in a directory. */
import { generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { issueCertificate, type KeyPair } from '@naru/platform/tls'
import { type JWTPayload, SignJWT } from 'jose'

export class TestPki implements Disposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'naru-pki-'))
  readonly authority = issueCertificate({ commonName: 'Test CA' })
  readonly caFile = this.write('ca.pem', this.authority.cert)
  /** Generating RSA keys is slow, so the other certificates share the key of this one. */
  readonly broker = issueCertificate(
    { commonName: 'broker', hosts: ['localhost', '127.0.0.1'] },
    this.authority,
  )
  readonly #tokenKeys = generateKeyPairSync('ec', { namedCurve: 'P-256' })

  /** The broker settings for TLS and for tokens. */
  get settings(): Record<string, string> {
    const keys = [{ ...this.#tokenKeys.publicKey.export({ format: 'jwk' }), kid: 'test' }]
    const jwks = this.write('jwks.json', JSON.stringify({ keys }))
    return {
      'ssl.keystore.location': this.writeKeystore('broker.pem', this.broker),
      'ssl.truststore.location': this.caFile,
      'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(jwks).href,
      'sasl.oauthbearer.expected.issuer': 'https://issuer.test',
      'sasl.oauthbearer.expected.audience': 'naru',
    }
  }

  issue(commonName: string, { validDays = 1, issuer = this.authority } = {}): KeyPair {
    const hosts = ['localhost', '127.0.0.1']
    return issueCertificate({ commonName, hosts, validDays, key: this.broker.key }, issuer)
  }

  /** An authority with the same name as the trusted one, but another key. */
  foreignAuthority(): KeyPair {
    return issueCertificate({ commonName: 'Test CA', key: this.broker.key })
  }

  token(sub: string, claims: JWTPayload = {}, key = this.#tokenKeys.privateKey): Promise<string> {
    const iat = Math.floor(Date.now() / 1_000)
    const defaults = { sub, iss: 'https://issuer.test', aud: 'naru', iat, exp: iat + 3_600 }
    const token = new SignJWT({ ...defaults, ...claims })
    return token.setProtectedHeader({ alg: 'ES256', kid: 'test' }).sign(key)
  }

  writeKeystore(name: string, { key, cert }: KeyPair): string {
    return this.write(name, key + cert)
  }

  /** Replaces the file atomically, and returns its path. */
  write(name: string, content: string): string {
    const path = join(this.directory, name)
    writeFileSync(`${path}.new`, content)
    renameSync(`${path}.new`, path)
    return path
  }

  [Symbol.dispose](): void {
    rmSync(this.directory, { recursive: true, force: true })
  }
}
