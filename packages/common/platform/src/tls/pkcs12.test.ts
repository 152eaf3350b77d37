import { X509Certificate } from 'node:crypto'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { certificatesOf, readKeyMaterial } from './key-material.ts'
import { pkcs12ToPem } from './pkcs12.ts'

/** A self-signed certificate from `openssl req -x509 -sigopt rsa_padding_mode:pss`. */
const store = `
  MIIDhwIBAzCCAz0GCSqGSIb3DQEHAaCCAy4EggMqMIIDJjCCAyIGCSqGSIb3DQEHBqCCAxMwggMPAgEAMIIDCAYJKoZIhvcN
  AQcBMFcGCSqGSIb3DQEFDTBKMCkGCSqGSIb3DQEFDDAcBAiIb08UMrHqmgICCAAwDAYIKoZIhvcNAgkFADAdBglghkgBZQME
  ASoEEP7hdMbiwplmLKPP5Vl425WAggKgr5qM9yu8tN/Nm499Yv1/OAuJG4ejBpqlwqZR/Xvr/+5G6ZtK5AEvUOHbdswcjCmE
  5gZoFjcKwdxpdzmIiSVXvsKYAmc8/b2Hf8F1W65qBYv1B5XK3wqSaHRaA+5CLFWV+JlgrQxqekmBekPLGqVfLkpuGVNTccZ4
  Y+yV6hiFPxQunTh+vPt1qiWjawknDrG0m+FbDyEsGprqSYpSPLr8o2CCBPX0Suj8CuX6N9pBejraWc29mF/7UZkyqrFBkrpp
  nbI6Ua6+OB0z3dFysjCsIqt7ufcOcsj8wy+AvXNsv9RMOHCn4beJ3tZMbf7zbFC9k9na9Hhl5/2f4ixssvA6YpQP9p7sk9qE
  fxW6g8CFW1rRjs7s1zgs78zHm/RRsWnExyZsrCOKaJ3mG8TvXOAApFXjxskz9VtbHHz3PTgbQrU26TEaXgfzeGTXYbSEAdUR
  7/x8664B0NF1MMl3cZXQLwFDPmYZRGlWBDR+1SGIbKtGLeHNhtDVWQ39XT3tpqH9/X/rBabl0TcB8P7L/3VctcX6R1MZNf0j
  nrGdtgrfBBeSOhhh6QVi/tzQFAOKeqpGylXbE6n55OixmJMq8qIruVTyodd/sJ2U2yFHB2F/F1UHvYC96j6NK+fE54oNtw1H
  BW66rz2DH5/S3Fp8G2JLInuR+pNwwB80Qp5l9fOeJ9Esf9GsmoUPGD1a637h5u80bodHwT/kPw8F2D8RNFz0SQHmPDrp5Lq/
  Ewi4rCy1GIfkmztU8pHZL7XI4RdyBZLLnY9I9CjEM4AIoKnHa8uuorwrAVh71+f5ERRE+8DH2cczV67NUh9Lwwy2hO5n9TSg
  MF1qIfmjuEojoCxbcOUcW+EgGEBEzovpU4GK3cgO4U4w8LHD4/3+TrITOASw650PMEEwMTANBglghkgBZQMEAgEFAAQg7uMH
  xNhLxKyGTrKm4ZZqutEeo/gAXvhzv+ML5E2X4TMECON2vGNRaSNbAgIIAA==`

it('keeps a signature with RSASSA-PSS valid', () => {
  const certificate = new X509Certificate(pkcs12ToPem(Buffer.from(store, 'base64'), 'secret'))
  expect(certificate.verify(certificate.publicKey)).toBe(true)
})

/** A key with the chain `a`, `A ca`, `root`, to which `keytool -importcert` has added `A ca`. */
const combinedStore = `
MIIIqgIBAzCCCFQGCSqGSIb3DQEHAaCCCEUEgghBMIIIPTCCAVQGCSqGSIb3DQEHAaCCAUUEggFBMIIBPTCCATkGCyqGSIb3
DQEMCgECoIHvMIHsMFcGCSqGSIb3DQEFDTBKMCkGCSqGSIb3DQEFDDAcBAiwa80W8HlH3AICCAAwDAYIKoZIhvcNAgkFADAd
BglghkgBZQMEASoEEMHCNhTzYRxwTlnOqdInZXYEgZDllREhiTGFvTkskhOvSJLlN/lwpfPfDbmfVIkeLGrL5DWM2SLNJjbT
kQ74A/rzi05Yr72kS93PhtCC/UTsry16P4bf4S37AA4bZh7p7roaawl7ttODvXmu4zh5GBIxtTjeHp+uS8zp9hiXALem50Yi
K1W4dyyZV7X75K7aHmkjvEZjwqvP9o4fpktiRVkqzC8xODARBgkqhkiG9w0BCRQxBB4CAGswIwYJKoZIhvcNAQkVMRYEFART
ZUx5pV51ZmfymQfyuw1XL+SzMIIG4QYJKoZIhvcNAQcGoIIG0jCCBs4CAQAwggbHBgkqhkiG9w0BBwEwZgYJKoZIhvcNAQUN
MFkwOAYJKoZIhvcNAQUMMCsEFPc3Z9uIlaDx2pkPqIK0ZZ9Z1SABAgIIAAIBIDAMBggqhkiG9w0CCQUAMB0GCWCGSAFlAwQB
KgQQeWi7mh9w+oHuBjkJ6hLbloCCBlB9civ5ti8tXeegFaBlTap/nM8y3kYzFLHCsSOj6U6lrMnLDPjBoyPksmk9A/HaGcPh
AG3Elr2OJF2TD8Tl++N2lz6CAIHBQZQQweqwbyHao5WiRLiC36AKtj2mZCAse5GocsuIEVVzLvPVXnn59QJz+j7GThScKDyY
XLe4FMYj147I67xfX6XMJIoZEGqDnDD3HjYmmHFSLfRglDePT2OBOqeWDF13dbLLXTOCdPMs3nCs0FsSx58DKHhcRVP/3zFj
JbKH0TRULCLek1HQAOVxX38urZKAoXtfDftzJWnjDzNGJmYg/PNapNc2QF1ONsccjRw3qMnl4l9Wne+px0Cb82LJ7AwRy6O9
OriRjXCCVK+zrjUcW9E07eQ/QGkghO6TK46O0LrQwiojBasxnv9P72LNDwhRecm0kx2DG8CmaSRGAc5RBqRSYvTPCBscnhZA
8EP5HOlNrlmkE5AaX5P1eO/Is0+cnb6GrBgExQEPHe9x249SJZzsjVKf1kb1pce13eIxBbWoJY6Poka9DzFnp0OoMd0MB8EN
IKBzWXzHodgLo/VNaAxEQFgMHgaqbcTS7NLR/Mv7pWyE9m+/wlSjqHcJhJetcU0hHLkkJEM/B3sXYzGZtqGQ9hNjzXuaUnYw
cqJpvz1Tc1jii2Dr35WBW+8BfUy6hRpV1fYWjUw1626Z5FpRoUzVfTpElwSyjSa73KcpMKmWp1WaBjklBZn4WOBxVaJHBnXr
YV/fYHgrnKGluCfKx4Wu2woRXKzGAardMfHm5b3PE8JRyUEOWiKRZb+Y37L+uhkTkH3erb/pFGQ3QecRbsIV0MFzgT7kE8lt
TBKkJR3WdFsvBYx9WLDT9jZ08ggh/rrJf6bd8cF6shkGVSOc1K1iXNYyV6QyynqVrRk8qSpZ1Ix0ZPfwiPixkzQ+hkn4wlQg
1cP5jMqX1mUKdp21Qd8zTBjd3b1c6pSVWvNtCD7bYDx+h/cWPTgrWpsJ5Uw9dximADDVFmCu1jHgT0ZP0yH25h4U7L1fwp/f
GEJx3LnNbA+yC+snkuQZSoCMKs6HMJX5xFGbbkj0m7Y4YyESI+OXIrAjFY3qOIhGaFaquJtfPt51zlx/W1lz3hHcyweloiQb
V/tUdc6x62GDw6+Th0TzWmCHGbIFHYj2HmLnBxtymb9oaFS3JO0OTdbGfDVioajmOJIwaxdOqIt8KZGOqHQBq/5W1pOu1cTj
dnTdkJz7gIxbZ7v9wRViJ4vZNn3O2a9s9mVrhzBwMLqqnk7UUvbUeY3YoR2Rz77GiDrNjL0gNHtQXDdqh5Yd4PLftSmDSAKh
nN5l6TCIbUX8V6hfK2j0kzWUuPLBvJ50NgazZJtwMfYFAoH7JxSkOzd/FbfLCLB4BqnifShNUAz11+WOh7sFC/Lzbr5wtotB
NMen0ChEIYEaxuPbhqevMkJCVGHLhj6X+6jLwLi5OmP+eXPrMXqSgDy10R/Lma776PPKFmmGJ8n5Wl8NFM4MtYEvDdMQZypn
ySNVwDlMi3zpdiVIMD2uq1UapvLjyJqWtE0zb11oQsJvO9uN80lNrC2MbZpcr2NuiHY416kq1s6kp4Am4U8HdMaV74HgBUMq
baVQxLga3C5vQiBUzXAXNxtGOoPsKJ4y1VKZJTmHpY7vnlo0IsmdBbrnneE9maGxF2BoSO/wGP/qkS4Lmx8hoLfATAkO3eiF
MmMjIY/sdB+vUoRq/Sxzg2rRCwIhFCRAu+rjr5OOsud8JxarZZxgtKch1Gkjht4AEUfVsAAn19b9rdeTy7SxJP5jRYXYC3sk
ReyNfU/MOJ6yQD14O8n0RBw11oXj23py7dCGQgZdyYTm9tHUAcOHGmaJ/79XEUJ4WZxEmTR4AfZi2ivbKiBxq2Kz05Q4Mjb5
QwiOJFYRM9Uq2HhdnLt1yA4ROX0vfQ4XhvD+aiSv7lmYYDdapoWCEDbKT0KjOMJwr/4a54jZRYwf5wI0ObmiEzZ57/ap8Wpn
/KN9Rd0QH6OXnSTosrzUGwZNTvpvp1+I4RjO6U6O2PQf58+Da5xGH8l74v/rxf6i+NzPMBJhpcWIF+lvpsWPoTFKVf0CXouQ
FKNs1Dmu+0xWJK4vBQd2gf3y3gIPUMTgFMDNEPG0N/i/pFb7DPWTfScRkUzeIG42wC696nsbNDBNMDEwDQYJYIZIAWUDBAIB
BQAEIBU/W281f6wP+IySLdmIHgBiO9tcwF0KJgxCePeMPnUpBBSgFnWFwSlmOQBwGN4iTTjhxs7lDgICCAA=`

it('does not trust the chain of a key in a file that serves as both stores', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-pkcs12-'))
  const path = join(directory.path, 'store.p12')
  writeFileSync(path, combinedStore, 'base64')
  const settings: Record<string, string> = {
    'ssl.keystore.location': path,
    'ssl.keystore.password': 'secret',
    'ssl.truststore.location': path,
    'ssl.truststore.password': 'secret',
  }
  const { cert, ca } = readKeyMaterial((name) => settings[name])
  const subjectsOf = (pem = '') => certificatesOf(pem).map(({ subject }) => subject)
  expect(subjectsOf(ca).sort()).toEqual(['CN=A ca', 'CN=a'])
  expect(subjectsOf(cert)).toContain('CN=root')
})
