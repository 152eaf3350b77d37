import { parseProperties } from '@naru/model'
import { expect, it } from 'vitest'
import { resolveConfig } from './config.ts'

function parse(...lines: string[]) {
  const text = lines.map((line) => `naru.remote.storage.${line}`).join('\n')
  return resolveConfig(parseProperties(text, 'server.properties'))
}

it.each([
  ['s3://bucket', { type: 's3', bucket: 'bucket', prefix: '' }],
  ['s3://my.bucket/a/b/', { type: 's3', bucket: 'my.bucket', prefix: 'a/b/' }],
  ['file:///mnt/my%20store/', { type: 'file', path: '/mnt/my store' }],
])('parses %s', (url, location) => {
  expect(parse(`url=${url}`).storeLocation).toMatchObject(location)
})

it.each([
  ['', undefined],
  ['sse-s3', { algorithm: 'AES256' }],
  ['sse-kms', { algorithm: 'aws:kms' }],
  ['sse-kms:arn:aws:kms:r:1:key/k', { algorithm: 'aws:kms', kmsKeyId: 'arn:aws:kms:r:1:key/k' }],
])('parses the encryption %j', (text, encryption) => {
  const { storeLocation } = parse('url=s3://bucket', `s3.encryption=${text}`)
  expect(storeLocation?.type === 's3' && storeLocation.encryption).toEqual(encryption)
})

it.each([
  [['url=s3://bucket', 's3.encryption=sse-kms:'], 'sse-kms:KEY'],
  [['url=s3://bucket', 's3.storage.class=GLACIER'], 'GLACIER_IR'],
  [['url=s3://bucket', 's3.storage.class=DEEP_ARCHIVE'], 'GLACIER_IR'],
  [['url=file:///store', 's3.encryption=sse-s3'], 'needs an s3: URL'],
  [['url=file:///store', 's3.storage.class=STANDARD_IA'], 'needs an s3: URL'],
  [['url=s3://bucket', 'default.enable=true'], 'needs remote.log.storage.system.enable=true'],
  [['url=bucket'], 'must have the form'],
  [['url=file://relative'], 'must have the form'],
  [['url=s3://bucket/../other'], 'must have the form'],
  [['url=s3://user:hunter2@bucket'], 'must have the form'],
  [['url=s3://bucket', 's3.endpoint=http://user:hunter2@host'], 'without credentials'],
  [['url=s3://bucket', 's3.secret.access.key=hunter2'], 'needs naru.remote.storage.s3.access'],
])('rejects %j without quoting a secret', (lines, reason) => {
  expect(() => parse(...lines)).toThrow(reason)
  expect(() => parse(...lines)).not.toThrow('hunter2')
})

it('describes neither the access key nor its secret', () => {
  const config = parse('url=s3://b', 's3.access.key.id=hunter2', 's3.secret.access.key=hunter2')
  expect(JSON.stringify(config.describe())).not.toContain('hunter2')
})
