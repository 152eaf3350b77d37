import { createHmac, hash, pbkdf2, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import type { Cryptography } from '@naru/base'

const digestBytes = { sha256: 32, sha512: 64 }

export const systemCryptography: Cryptography = {
  hash: (algorithm, data) => hash(algorithm, data, 'buffer'),
  hmac: (algorithm, key, data) => createHmac(algorithm, key).update(data).digest(),
  pbkdf2: (algorithm, password, { salt, iterations }) =>
    promisify(pbkdf2)(password, salt, iterations, digestBytes[algorithm], algorithm),
  equals: (a, b) => a.length === b.length && timingSafeEqual(a, b),
}
