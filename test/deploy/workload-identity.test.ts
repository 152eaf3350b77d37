// The credentials that EKS gives to the pods of a service account, from a stand-in for AWS.
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { parseConfig } from '@naru/connect-api/internal'
import { S3Store as ConnectorStore, s3Keys } from '@naru/connector-s3/store'
import { systemClock } from '@naru/platform'
import { S3Store } from '@naru/s3-store'
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { S3Files } from '../../packages/connectors/iceberg/src/io/s3-files.ts'

const role = 'arn:aws:iam::123456789012:role/naru'
/** The key id and the session token of the last request to the store. */
let signer = ''

/** Issues credentials that are named after the pod's token, and are due for renewal at once. */
const aws = createServer(async (request, response) => {
  const { url, headers } = request
  const form = new URLSearchParams(await text(request))
  const credentialsFor = (token: unknown) => ({
    AccessKeyId: `key-${token}`,
    SecretAccessKey: 'secret',
    Expiration: new Date(Date.now() + 30_000).toISOString(),
  })
  if (url === '/v1/credentials') {
    response.end(JSON.stringify({ ...credentialsFor(headers.authorization), Token: 'session' }))
  } else if (form.get('Action') === 'AssumeRoleWithWebIdentity' && form.get('RoleArn') === role) {
    const element = (name: string, content: string) => `<${name}>${content}</${name}>`
    const fields = { ...credentialsFor(form.get('WebIdentityToken')), SessionToken: 'session' }
    const content = Object.entries(fields).map((field) => element(...field))
    const result = element(
      'AssumeRoleWithWebIdentityResult',
      element('Credentials', content.join('')),
    )
    response.end(element('AssumeRoleWithWebIdentityResponse', result))
  } else {
    const keyId = /Credential=([\w-]+)/.exec(headers.authorization ?? '')?.[1]
    signer = `${keyId} ${headers['x-amz-security-token']}`
    response.writeHead(200, { etag: '"1"' }).end('content')
  }
})
await once(aws.listen(0, '127.0.0.1'), 'listening')
const endpoint = `http://127.0.0.1:${(aws.address() as AddressInfo).port}`
afterAll(() => aws.close().closeAllConnections())

const methods = {
  'an IAM role for a service account': (tokenFile: string) => ({
    AWS_ROLE_ARN: role,
    AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile,
    AWS_ENDPOINT_URL_STS: endpoint,
  }),
  'EKS Pod Identity': (tokenFile: string) => ({
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `${endpoint}/v1/credentials`,
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: tokenFile,
  }),
}

const { signal } = new AbortController()
/** Each opens a client without keys, and returns a function that reads an object. */
const clients = {
  'tiered storage': (resources: AsyncDisposableStack) => {
    const location = { bucket: 'bucket', prefix: '', endpoint, region: undefined }
    const options = { ...location, isPathStyle: true, credentials: undefined, timeoutMs: 90_000 }
    const store = resources.use(new S3Store(options, systemClock))
    return () => store.get('a')
  },
  'the S3 connectors': (resources: AsyncDisposableStack) => {
    const { config } = parseConfig(s3Keys, { 's3.bucket.name': 'bucket', 'store.url': endpoint })
    const store = resources.use(new ConnectorStore(config, { clock: systemClock, signal }))
    return () => store.read('a')
  },
  'the Iceberg sink': (resources: AsyncDisposableStack) => {
    const propertiesOf = async () => ({ 's3.endpoint': endpoint })
    const files = resources.use(new S3Files(propertiesOf, { clock: systemClock, signal }))
    return () => files.read('s3://bucket/table/a')
  },
}

describe.for(Object.entries(methods))('with %s', ([, variablesFor]) => {
  it.for(Object.entries(clients))('%s can sign with renewed credentials', async ([, open]) => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-identity-'))
    const tokenFile = join(directory.path, 'token')
    onTestFinished(() => void vi.unstubAllEnvs())
    for (const name of Object.keys(process.env))
      if (name.startsWith('AWS_')) vi.stubEnv(name, undefined)
    const variables = {
      ...variablesFor(tokenFile),
      HOME: directory.path,
      AWS_EC2_METADATA_DISABLED: 'true',
    }
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
    await using resources = new AsyncDisposableStack()
    const read = open(resources)
    for (const token of ['first', 'rotated']) {
      writeFileSync(tokenFile, token)
      await expect.poll(() => read().then(() => signer)).toBe(`key-${token} session`)
    }
  })
})
